// Uses OpenFGA's SDK on a store that a source feeds. The arguments are the URL of the server, the id of
// the store, and the token of a commit that has banned Ana and may not have arrived yet.
import assert from "node:assert/strict";
import { FgaApiValidationError, OpenFgaClient } from "@openfga/sdk";

const [apiUrl, storeId, token] = process.argv.slice(2);
const fga = new OpenFgaClient({ apiUrl, storeId });
const headers = { "Pemba-At-Least": token };
const ana = { user: "user:auth0|ana@x.org", relation: "view", object: "doc:1" };

const [byDefault, consistent] = await Promise.all([fga.check(ana, { headers }), fga.check(ana, { headers, consistency: "HIGHER_CONSISTENCY" })]);
assert.deepEqual([byDefault.allowed, consistent.allowed], [false, false]);
assert.deepEqual((await fga.listObjects({ user: ana.user, relation: "view", type: "doc" }, { headers })).objects, ["doc:2"]);

const namesSource = (e) => e instanceof FgaApiValidationError && e.message.includes('owned by source "app"');
await assert.rejects(fga.deleteTuples([{ ...ana, relation: "banned" }]), namesSource);
await fga.writeTuples([{ ...ana, relation: "owner" }]);
await assert.rejects(fga.deleteStore(), /pemba source remove app/);
