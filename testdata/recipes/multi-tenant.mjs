// Calls the functions of docs/build/multi-tenant.md as people who must stay out.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { accept, assign, createIn, createOrg, grant, invite, pemba } from "./orgs.mjs";

const [acme, globex] = ["acme", "globex"].map((id) => ["org", id]);
const [ana, bo, cy, eve] = ["ana", "bo", "cy", "eve"].map((id) => ["user", id]);
const [apollo, zeus] = ["apollo", "zeus"].map((id) => ["project", id]);
const [release, ownRole] = ["acme/release", "globex/release"].map((id) => ["role", id]);
const day = 24 * 3600 * 1000;
const address = (user) => `${user[1]}@example.com`;
const refused = (call, reason = "GUARD_FAILED") => assert.rejects(call, { reason });
const join = async (org, by, user) => accept(org, await invite(org, by, address(user), day), user, address(user));
const remove = (user) => execFileSync("bash", ["-ec", readFileSync("remove.sh", "utf8").replace(/\bbo\b/g, user[1])], { stdio: "pipe" });

// A second tenant chooses Acme's ids.
await createOrg(globex, eve);
await createIn(globex, eve, zeus);
await createIn(globex, eve, ownRole);
await join(globex, eve, bo);
await assign(globex, eve, ownRole, bo);
await grant(globex, eve, zeus, ownRole);
for (const object of [apollo, release]) await refused(createIn(globex, eve, object), "CONSTRAINT_VIOLATED");
await refused(createIn(acme, eve, ["project", "planted"]));
await refused(assign(globex, eve, release, bo));
await refused(assign(acme, eve, release, bo));
await refused(grant(globex, eve, apollo, ownRole));
await refused(grant(globex, eve, zeus, release));
await refused(grant(acme, eve, apollo, release));
await refused(invite(acme, eve, address(eve), day));
for (const user of [bo, eve]) assert.equal(await pemba.check(apollo, "deploy", user), false);

// Both invite one address. Neither link replaces the other, or opens the other organization.
const toAcme = await invite(acme, ana, address(cy), day);
const toGlobex = await invite(globex, eve, address(cy), day);
await refused(accept(acme, toGlobex, cy, address(cy)));
await refused(accept(acme, { ...toGlobex, by: ana }, cy, address(cy)));
await accept(acme, toAcme, cy, address(cy));
await refused(accept(acme, toAcme, eve, address(cy)));

// A removed member has a spare link, a replaced one, and somebody else's.
await assign(acme, ana, release, bo);
const replaced = await invite(acme, ana, address(bo), day);
const spare = await invite(acme, ana, "Bo@Example.com", day);
const forwarded = await invite(acme, ana, "di@example.com", day);
remove(bo);
for (const link of [replaced, spare, forwarded, toAcme]) await refused(accept(acme, link, bo, address(bo)));
await refused(accept(acme, spare, bo, "Bo@Example.com"));
await refused(assign(acme, ana, release, bo));
await refused(createOrg(acme, bo), "ERROR_REASON_ATTEMPT_TO_RECREATE_RELATIONSHIP");
assert.equal(await pemba.check(acme, "access", bo), false);
assert.equal(await pemba.check(zeus, "deploy", bo), true);

// A new invitation admits him, without the role, and revives no earlier link.
const again = await invite(acme, ana, address(bo), day);
await refused(accept(acme, spare, bo, address(bo)));
await accept(acme, again, bo, address(bo));
assert.equal(await pemba.check(apollo, "deploy", bo), false);

// An owner invites a second account. The link fails after a demotion, and for good after a removal.
const useOwn = (link) => accept(acme, link, ["user", "alias"], "alias@example.com");
await pemba.touch([acme, "owner", cy]);
const own = await invite(acme, cy, "alias@example.com", day);
await pemba.delete([acme, "owner", cy]);
await refused(useOwn(own));
await refused(useOwn({ ...own, by: ana }));
await pemba.touch([acme, "owner", cy]);
remove(cy);
await refused(useOwn(own));
await refused(invite(acme, cy, address(cy), day));
await pemba.touch([acme, "owner", cy]);
await refused(useOwn(own));

// A removal that leaves access behind a forgotten relation fails, but ends the membership.
const schema = readFileSync("examples/recipes/organizations.zed", "utf8");
await pemba.writeSchema(schema + "definition vault { relation org: org\nrelation reader: user\npermission read = reader }");
await pemba.touch([["vault", "keys"], "org", acme], [["vault", "keys"], "reader", bo]);
assert.throws(() => remove(bo), { status: 3 });
assert.equal(await pemba.check(acme, "member", bo), false);

// Whoever takes the ids of a deleted organization inherits no member, grant or invitation.
const relations = ["invitation#org", "role#org", "project#org"];
await assert.rejects(pemba.deleteCascade(acme, ...relations), { reason: "INCOMPLETE" });
await pemba.deleteCascade(acme, ...relations, "vault#org");
await refused(createIn(acme, ana, apollo));
await createOrg(acme, eve);
await createIn(acme, eve, apollo);
await refused(accept(acme, { ...forwarded, by: eve }, ["user", "di"], "di@example.com"));
for (const user of [ana, bo, cy]) assert.equal(await pemba.check(apollo, "deploy", user), false);
