// Only compiled. tsc fails if a line after @ts-expect-error is accepted.
import { connect, settle } from "@pemba-authz/pemba/client";

import type { Schema } from "./schema.js";

const pemba = connect<Schema>("http://127.0.0.1:8080", "key");
const doc = ["document", "plan"] as const;
const bo = ["user", "bo"] as const;

pemba.check(["document", "plan"], "view", ["user", "bo"]);
pemba.atLeast("token").check(doc, "view", ["group#member", "hr"], { hour: 9 });
pemba.checkEach([doc, "view", bo], [doc, "share", bo]);
pemba.touch([doc, "viewer", ["group#member", "hr"]], [doc, "viewer", ["user:*"]], [doc, "viewer", bo, { expiresAt: new Date() }]);
pemba.commit({ require: [[doc, "share", bo]], delete: await pemba.read({ type: "document", relation: "viewer", subject: bo }).all() });
pemba.deleteObject(bo);
(await pemba.allowGain().allowRemaining().deleteObject(bo)).keptBans.count satisfies number;
(await settle(pemba.withIdempotencyKey("job-1").deleteObject(bo))).deleted satisfies number;
// @ts-expect-error settle takes the promise of a write, not its result
settle(await pemba.touch([doc, "viewer", bo]));
pemba.deleteCascade(bo, "document#viewer");
pemba.deleteCascade(bo, "document#viewer", { owns: "document#viewer" });
// @ts-expect-error a permission names no parent
pemba.deleteCascade(bo, "document#view");
for await (const id of pemba.lookupResources("document", "view", bo)) id satisfies string;
for await (const found of pemba.lookupSubjects(doc, "view", "user")) if (!found.wildcard) found.id satisfies string;
connect("http://127.0.0.1:8080").touch([["any", "a"], "name", ["other:*"]], [doc, "name", bo]);
pemba.lookupResources("group", "member", bo);
pemba.lookupResources("document", "view", bo, { where: ["viewer", ["group#member", "hr"]] });
pemba.checkEach([["group", "hr"], "member", bo], [["project", "x"], "team", bo], [["project", "x"], "team", ["group#member", "hr"]]);
pemba.lookupSubjects(["project", "x"], "team", "user");
pemba.withContextual([["group", "hr"], "member", bo]).denyConditional().check(doc, "view", bo);
pemba.commit({ deleteMatching: [{ type: "document", id: "plan", relation: "viewer" }], touch: (await pemba.load({ type: "document" })).relationships });
connect<Schema>("http://127.0.0.1:8080", async () => "key", { fetch: (input, init) => fetch(input, init) });

// @ts-expect-error a subject type that the relation cannot reach
pemba.check(["group", "hr"], "member", doc);
// @ts-expect-error a contextual relationship that the schema does not allow
pemba.withContextual([["project", "x"], "team", bo]);
// @ts-expect-error a misspelt permission
pemba.check(doc, "veiw", bo);
// @ts-expect-error a wrong subject type
pemba.check(doc, "view", ["document", "bo"]);
// @ts-expect-error a group in place of its members
pemba.check(doc, "view", ["group", "hr"]);
// @ts-expect-error the same in a write
pemba.touch([doc, "viewer", ["group", "hr"]]);
// @ts-expect-error writing a permission
pemba.touch([doc, "view", bo]);
// @ts-expect-error the subject type of another permission
pemba.checkEach([doc, "share", ["group#member", "hr"]]);
// @ts-expect-error a misspelt guard
pemba.commit({ require: [[doc, "shar", bo]] });
// @ts-expect-error a wildcard that the relation does not allow
pemba.touch([doc, "owner", ["user:*"]]);
// @ts-expect-error checking a wildcard
pemba.check(doc, "view", ["user:*"]);
// @ts-expect-error a type without permissions
pemba.check(bo, "view", bo);
// @ts-expect-error a lookup for a group
pemba.lookupResources("document", "view", ["group", "hr"]);
// @ts-expect-error: a relation of another type
pemba.lookupResources("document", "view", bo, { where: ["member", bo] });
// @ts-expect-error: a subject of another relation
pemba.lookupResources("document", "view", bo, { where: ["owner", ["group#member", "hr"]] });
// @ts-expect-error a lookup of groups
pemba.lookupSubjects(doc, "view", "group");
// @ts-expect-error the relation of another type
pemba.read({ type: "group", relation: "viewer" });
