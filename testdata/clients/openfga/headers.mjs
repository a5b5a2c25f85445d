// Sends Pemba's headers through the options of the SDK. The first argument is the URL of the server.
import assert from "node:assert/strict";
import { OpenFgaClient } from "@openfga/sdk";

const fga = new OpenFgaClient({ apiUrl: process.argv[2] });
fga.storeId = (await fga.createStore({ name: "headers" })).id;
await fga.writeAuthorizationModel({
  schema_version: "1.1",
  type_definitions: [
    { type: "user" },
    { type: "folder" },
    {
      type: "document",
      relations: { parent: { this: {} }, viewer: { this: {} } },
      metadata: {
        relations: {
          parent: { directly_related_user_types: [{ type: "folder" }] },
          viewer: { directly_related_user_types: [{ type: "user" }] },
        },
      },
    },
  ],
});

const folders = ["plans", "a%2Fb", "計画"];
const documentsOf = (i) => ["a", "b", "c"].map((name) => `document:${i}${name}`);
const grants = folders.flatMap((_, i) => documentsOf(i).map((object) => ({ user: "user:ana", relation: "viewer", object })));
await fga.writeTuples(folders.flatMap((id, i) => documentsOf(i).map((object) => ({ user: `folder:${id}`, relation: "parent", object }))));

// Without a transaction, each tuple is a request of its own, with the same key.
const share = async () => {
  const { writes } = await fga.writeTuples(grants, { transaction: { disable: true }, headers: { "Idempotency-Key": "share" } });
  assert.deepEqual(writes.map((w) => w.status), grants.map(() => "success"));
};
await share();

const question = { user: "user:ana", relation: "viewer", type: "document" };
for (const [i, id] of folders.entries()) {
  const headers = { "Pemba-Where": encodeURIComponent(`parent@folder:${id}`) };
  assert.deepEqual((await fga.listObjects(question, { headers })).objects, documentsOf(i));

  const streamed = [];
  for await (const { object } of fga.streamedListObjects(question, { headers })) streamed.push(object);
  assert.deepEqual(streamed, documentsOf(i));

  const paged = { ...headers, "Pemba-Limit": "2" };
  const first = await fga.listObjects(question, { headers: paged });
  assert.equal(first.$response.headers["pemba-where"], headers["Pemba-Where"]);
  const next = { "Pemba-Next": first.$response.headers["pemba-next"] };
  const second = await fga.listObjects(question, { headers: { ...paged, ...next } });
  assert.deepEqual([...first.objects, ...second.objects], documentsOf(i));
  await assert.rejects(fga.listObjects(question, { headers: next }), { apiErrorCode: "invalid_continuation_token" });
  await assert.rejects(fga.check(grants[0], { headers }), /does not support the header/);
}
assert.deepEqual((await fga.listObjects(question, { headers: { "Pemba-Where": "parent@folder:plans" } })).objects, documentsOf(0));

await fga.deleteTuples(grants);
await share();
assert.deepEqual((await fga.listObjects(question)).objects, []);
