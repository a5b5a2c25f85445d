// A program that knows Pemba by its OpenAPI description alone. It has to compile, so
// every name in it stands in the description.
import createClient from "openapi-fetch";

import type { components, paths } from "./api.js";
import { results } from "./results.js";

const [url, key] = process.argv.slice(2);
const client = createClient<paths>({ baseUrl: url, headers: { authorization: `Bearer ${key}` } });

function fail(what: string, got: unknown): never {
  throw new Error(`${what}: ${JSON.stringify(got)}`);
}

const schema = `definition user {}
definition document {
  relation viewer: user
  permission view = viewer
}`;
const written = await client.POST("/v1/schema/write", { body: { schema } });
if (!written.data?.writtenAt?.token) fail("writing the schema", written.error);

const resource = { objectType: "document", objectId: "plan" };
const subject = { object: { objectType: "user", objectId: "ana" } };
const related = await client.POST("/v1/relationships/write", {
  body: { updates: [{ operation: "OPERATION_TOUCH", relationship: { resource, relation: "viewer", subject } }] },
});
if (!related.data) fail("writing a relationship", related.error);

const check = await client.POST("/v1/permissions/check", {
  body: { consistency: { fullyConsistent: true }, resource, permission: "view", subject },
});
if (check.data?.permissionship !== "PERMISSIONSHIP_HAS_PERMISSION") fail("a check", check.data ?? check.error);

const decision = await client.POST("/access/v1/evaluation", {
  body: { subject: { type: "user", id: "eve" }, action: { name: "view" }, resource: { type: "document", id: "plan" } },
});
if (decision.data?.decision !== false) fail("an evaluation", decision.data ?? decision.error);

const found = await client.POST("/access/v1/search/resource", {
  body: { subject: { type: "user", id: "ana" }, action: { name: "view" }, resource: { type: "document" } },
});
if (found.data?.results[0]?.id !== "plan") fail("a search", found.data ?? found.error);

async function list(permission: string, user: string) {
  const call = client.POST("/v1/permissions/resources", {
    body: {
      resourceObjectType: "document", permission, subject: { object: { objectType: "user", objectId: user } },
      consistency: { fullyConsistent: true },
    },
    parseAs: "stream",
  });
  const ids = [];
  for await (const found of results<components["schemas"]["v1LookupResourcesResponse"]>(call)) {
    if (found.permissionship === "LOOKUP_PERMISSIONSHIP_HAS_PERMISSION") ids.push(found.resourceObjectId);
  }
  return ids;
}

// The largest list spans several chunks.
for (const length of [0, 1, 2, 1000]) {
  const updates = Array.from({ length }, (_, i) => ({
    operation: "OPERATION_TOUCH" as const,
    relationship: { resource: { ...resource, objectId: `d${i}` }, relation: "viewer", subject: { object: { objectType: "user", objectId: "bo" } } },
  }));
  await client.POST("/v1/relationships/write", { body: { updates } });
  const ids = await list("view", "bo");
  if (new Set(ids).size !== length) fail(`a list of ${length}`, ids);
}
const refused = await list("misspelt", "bo").catch(String);
if (!refused.includes("misspelt")) fail("a list for an unknown permission", refused);

// There is no portal here, so this fails, and the error has a type.
const groups = await client.GET("/portal/v1/groups");
if (!groups.error?.message?.includes("unknown service")) fail("the groups", groups.data ?? groups.error);

const ready = await client.GET("/readyz");
if (ready.data?.status !== "SERVING") fail("readiness", ready.data ?? ready.error);

console.log("ok");
