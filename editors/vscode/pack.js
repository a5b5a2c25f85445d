// Packs the extension as VS Code installs it: a zip with the files and two descriptions of
// them. node pack.js FILE [VERSION]
import { createWriteStream, readdirSync, readFileSync } from "node:fs";
import { pipeline } from "node:stream/promises";

import yazl from "yazl";

const read = (path) => readFileSync(new URL(path, import.meta.url));
const about = JSON.parse(read("package.json"));
const [file, version = about.version] = process.argv.slice(2);
if (!file || !/^\d+\.\d+\.\d+$/.test(version)) {
  console.error("usage: node pack.js FILE [VERSION], such as pemba.vsix 1.2.3: VS Code takes three numbers");
  process.exit(2);
}
about.version = version;
for (const name of ["type", "private", "scripts", "devDependencies"]) delete about[name]; // of the build

const manifest = `<?xml version="1.0" encoding="utf-8"?>
<PackageManifest Version="2.0.0" xmlns="http://schemas.microsoft.com/developer/vsx-schema/2011">
  <Metadata>
    <Identity Language="en-US" Id="${about.name}" Version="${version}" Publisher="${about.publisher}"/>
    <DisplayName>${about.displayName}</DisplayName>
    <Description xml:space="preserve">${about.description}</Description>
    <Tags>${about.keywords.join(",")}</Tags>
    <Categories>${about.categories.join(",")}</Categories>
    <Properties>
      <Property Id="Microsoft.VisualStudio.Code.Engine" Value="${about.engines.vscode}"/>
      <Property Id="Microsoft.VisualStudio.Code.ExtensionKind" Value="workspace"/>
    </Properties>
    <License>extension/LICENSE.txt</License>
  </Metadata>
  <Installation><InstallationTarget Id="Microsoft.VisualStudio.Code"/></Installation>
  <Dependencies/>
  <Assets>
    <Asset Type="Microsoft.VisualStudio.Code.Manifest" Path="extension/package.json" Addressable="true"/>
    <Asset Type="Microsoft.VisualStudio.Services.Content.Details" Path="extension/readme.md" Addressable="true"/>
    <Asset Type="Microsoft.VisualStudio.Services.Content.License" Path="extension/LICENSE.txt" Addressable="true"/>
  </Assets>
</PackageManifest>
`;
const types = `<?xml version="1.0" encoding="utf-8"?>
<Types xmlns="http://schemas.openxmlformats.org/package/2006/content-types">${["json", "js", "md", "txt", "vsixmanifest"]
  .map((ending) => `<Default Extension=".${ending}" ContentType="${ending === "json" ? "application/json" : ending === "js" ? "application/javascript" : "text/plain"}"/>`)
  .join("")}</Types>
`;

// The licences of what esbuild put into extension.js.
const inputs = Object.keys(JSON.parse(read("out/inputs.json")).inputs);
const packages = new Set(inputs.map((path) => path.match(/^.*node_modules\/(@[^/]+\/)?[^/]+/)?.[0]).filter(Boolean));
const licences = [...packages].sort().map((path) => {
  const file = readdirSync(new URL(path, import.meta.url)).find((name) => /^licen[cs]e/i.test(name));
  if (!file) throw new Error(`${path} has no licence file`);
  return `${path.split("node_modules/").at(-1)}\n\n${read(`${path}/${file}`)}`;
});

const zip = new yazl.ZipFile();
const files = {
  "extension.vsixmanifest": manifest,
  "[Content_Types].xml": types,
  "extension/package.json": JSON.stringify(about, null, 2),
  "extension/readme.md": read("README.md"),
  "extension/LICENSE.txt": read("../../LICENSE"),
  "extension/THIRD-PARTY-LICENSES.txt": licences.join(`\n${"=".repeat(80)}\n`),
  "extension/language.json": read("language.json"),
  "extension/zed.tmLanguage.json": read("zed.tmLanguage.json"),
  "extension/out/extension.js": read("out/extension.js"),
};
// One time for all, so that the same sources give the same bytes.
for (const [name, text] of Object.entries(files)) zip.addBuffer(Buffer.from(text), name, { mtime: new Date(2000, 0, 1), forceDosTimestamp: true });
zip.end();
await pipeline(zip.outputStream, createWriteStream(file));
