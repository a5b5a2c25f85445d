// Uses OpenFGA's SDK as it is against the server at the URL in the first argument.
import assert from "node:assert/strict";
import { FgaApiNotFoundError, FgaApiValidationError, OpenFgaClient } from "@openfga/sdk";

const fga = new OpenFgaClient({ apiUrl: process.argv[2] });
fga.storeId = (await fga.createStore({ name: "docs" })).id;
assert.deepEqual((await fga.listStores()).stores.map((s) => s.name), ["docs"]);

const written = await fga.writeAuthorizationModel({
  schema_version: "1.1",
  type_definitions: [
    { type: "user" },
    {
      type: "page",
      relations: { reader: { this: {} }, can_read: { computedUserset: { relation: "reader" } } },
      metadata: { relations: { reader: { directly_related_user_types: [{ type: "user" }, { type: "user", condition: "below" }] } } },
    },
  ],
  conditions: {
    below: { name: "below", expression: "n < most", parameters: { n: { type_name: "TYPE_NAME_INT" }, most: { type_name: "TYPE_NAME_INT" } } },
  },
});
assert.equal((await fga.readLatestAuthorizationModel()).authorization_model.id, written.authorization_model_id);
fga.authorizationModelId = written.authorization_model_id;

const jo = (page) => ({ user: "user:jo", relation: "reader", object: `page:${page}` });
const limited = { ...jo(2), condition: { name: "below", context: { most: 10 } } };
await fga.writeTuples([jo(1), limited]);
await fga.writeTuples([limited], { conflict: { onDuplicateWrites: "ignore" } });
await assert.rejects(fga.writeTuples([jo(1)]), (e) => e instanceof FgaApiValidationError && e.apiErrorCode === "write_failed_due_to_invalid_input" && !!e.requestId);

assert.equal((await fga.check({ ...jo(2), context: { n: 9 } })).allowed, true);
assert.equal((await fga.check({ ...jo(2), context: { n: 10 } })).allowed, false);
assert.equal((await fga.check({ ...jo(3), contextualTuples: [jo(3)] })).allowed, true);
const { result } = await fga.batchCheck({ checks: Array.from({ length: 120 }, (_, i) => jo(i)) });
assert.deepEqual([result.length, result.filter((r) => r.allowed).length, result.filter((r) => r.error).length], [120, 1, 1]);

const list = { user: "user:jo", relation: "can_read", type: "page", context: { n: 1 } };
assert.deepEqual((await fga.listObjects(list)).objects, ["page:1", "page:2"]);
const streamed = [];
for await (const r of fga.streamedListObjects(list)) streamed.push(r.object);
assert.deepEqual(streamed, ["page:1", "page:2"]);
const { users } = await fga.listUsers({ object: { type: "page", id: "1" }, relation: "can_read", user_filters: [{ type: "user" }] });
assert.deepEqual(users, [{ object: { type: "user", id: "jo" } }]);
assert.deepEqual((await fga.listRelations({ ...jo(1), relations: ["can_read"] })).relations, ["can_read"]);
assert.equal((await fga.expand({ object: "page:1", relation: "can_read" })).tree.root.leaf.computed.userset, "page:1#reader");

const before = await fga.readChanges({ type: "page" });
await fga.deleteTuples([jo(1)]);
const after = await fga.readChanges({ type: "page" }, { continuationToken: before.continuation_token });
assert.deepEqual([before.changes.length, after.changes.map((c) => c.operation)], [2, ["TUPLE_OPERATION_DELETE"]]);
assert.deepEqual((await fga.read()).tuples.map((t) => t.key), [limited]);

await fga.writeAssertions([{ ...jo(1), expectation: false }]);
assert.deepEqual((await fga.readAssertions()).assertions.map((a) => a.tuple_key), [jo(1)]);

await fga.deleteStore();
await assert.rejects(fga.getStore(), FgaApiNotFoundError);
