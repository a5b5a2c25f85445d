// Runs the JavaScript of docs/build/openfga.md. The arguments are the URL of the server and the path of that page.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { OpenFgaClient } from "@openfga/sdk";

const [apiUrl, page] = process.argv.slice(2);
const example = Array.from(readFileSync(page, "utf8").matchAll(/^```js$(.*?)^```$/gms), (m) => m[1]).join("");

const userTypes = [{ type: "user" }, { type: "folder" }, { type: "team" }, { type: "team", relation: "member" }];
const define = (type, ...relations) => ({
  type,
  relations: Object.fromEntries(relations.map((name) => [name, { this: {} }])),
  metadata: { relations: Object.fromEntries(relations.map((name) => [name, { directly_related_user_types: userTypes }])) },
});
const fga = new OpenFgaClient({ apiUrl });
fga.storeId = (await fga.createStore({ name: "guide" })).id;
await fga.writeAuthorizationModel({
  schema_version: "1.1",
  type_definitions: [
    { type: "user" },
    define("folder", "parent"),
    define("file", "parent"),
    define("team", "member"),
    define("document", "owner", "viewer", "parent"),
  ],
});

const owner = (user, id) => ({ user, relation: "owner", object: `document:${id}` });
await fga.writeTuples([
  owner("user:ana", "budget"),
  owner("user:bo", "budget"),
  owner("user:ana", "plan"),
  owner("team:ops", "plan"),
  owner("team:ops#member", "plan"),
  { user: "user:bo", relation: "member", object: "team:ops" },
  { user: "folder:acme", relation: "parent", object: "folder:acme/plans" },
  { user: "folder:acme/plans", relation: "parent", object: "file:q3.pdf" },
]);

const env = { ...process.env, FGA_API_URL: apiUrl, FGA_STORE_ID: fga.storeId };
const run = () => execFileSync(process.execPath, ["--input-type=module"], { input: example, env, encoding: "utf8" });
assert.equal(run(), "1 added, 1 deleted\n");
assert.equal(run(), "0 added, 0 deleted\n");

const remaining = (await fga.read()).tuples.map(({ key }) => `${key.object} ${key.user}`);
assert.deepEqual(remaining, ["document:budget user:bo", "document:budget user:cy", "document:plan user:ana"]);
