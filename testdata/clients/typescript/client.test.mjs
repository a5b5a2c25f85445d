import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import test, { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { start } from "@pemba-authz/pemba";
import { connect, decodeId, encodeId, settle } from "@pemba-authz/pemba/client";

const key = "0123456789abcdef0123456789abcdef";
const schema = readFileSync("schema.zed", "utf8");
const server = await start({ args: ["--grpc-preshared-key", key] });
const open = (urls) => connect(urls, key, { timeout: 120_000 });
const pemba = open(server.http);
await pemba.writeSchema(schema);

const doc = (id) => ["document", id];
const user = (id) => ["user", id];
const viewer = (id, who, ...conditions) => [doc(id), "viewer", user(who), ...conditions];

// A faulty proxy: handle(response, forward, request) decides what the client receives.
async function proxy(t, handle) {
  const front = createServer((incoming, response) => {
    const forward = async () => {
      const outgoing = incoming.pipe(request(server.http + incoming.url, { method: incoming.method, headers: incoming.headers, agent: false }));
      t.after(() => outgoing.destroy());
      return (await once(outgoing, "response"))[0];
    };
    Promise.resolve(handle(response, forward, incoming)).catch(() => response.destroy());
  }).listen(0, "127.0.0.1");
  t.after(() => front.close().closeAllConnections());
  await once(front, "listening");
  return `http://127.0.0.1:${front.address().port}`;
}

// Calls take turns from a random member. This client's first call goes to the first URL.
function openAtFirst(urls, options = { timeout: 120_000 }) {
  const random = mock.method(Math, "random", () => 0);
  try {
    return connect(urls, key, options);
  } finally {
    random.mock.restore();
  }
}

// A member that denies every check. handle(response, isProbe) may answer instead, or never.
async function member(t, handle = (response) => response.end('{"permissionship":"PERMISSIONSHIP_NO_PERMISSION"}')) {
  const state = { checks: 0, handle };
  state.url = await proxy(t, (response, _, incoming) => {
    const isProbe = incoming.method === "GET";
    if (!isProbe) state.checks++;
    incoming.resume();
    return state.handle(response, isProbe);
  });
  return state;
}

test("IDs are encoded as in Go", () => {
  for (const [name, encoded, decoded] of JSON.parse(readFileSync("ids.json", "utf8"))) {
    assert.deepEqual([encodeId(name), decodeId(encoded), decodeId(name)], [encoded, name, decoded]);
  }
  assert.equal(decodeId("=_=ff"), "=_=ff");
  assert.throws(() => encodeId("\ud800"));
  assert.throws(() => encodeId(undefined));
});

test("writes, checks and reads", async () => {
  const written = [
    [doc("a"), "viewer", ["group#member", "hr"]],
    viewer("a", "cy", { caveat: "office", context: { hour: 9 } }),
    viewer("a", "di", { expiresAt: "2999-01-01T00:00:00Z" }),
  ];
  const token = await pemba.touch(...written, [["group", "hr"], "member", user("bo")]);
  assert.equal(await pemba.atLeast(token).check(doc("a"), "view", user("bo")), true);
  assert.deepEqual(await pemba.checkEach(...["bo", "eve", "cy"].map((id) => [doc("a"), "view", user(id)])), [true, false, true]);
  assert.deepEqual(await pemba.checkEach(), []);
  assert.deepEqual(await pemba.read({ type: "document", id: "a" }).all(), written);
  assert.deepEqual(await pemba.read({ subject: ["group#member", "hr"] }).all(), [written[0]]);
  assert.deepEqual(await pemba.lookupSubjects(doc("a"), "view", "group#member").all(), [{ id: "hr" }]);
  await pemba.delete(...written);
  assert.equal(await pemba.check(doc("a"), "view", user("bo")), false);
  await assert.rejects(pemba.checkEach([doc("a"), "veiw", user("bo")]), /veiw/);
  await assert.rejects(connect(server.http).check(doc("a"), "view", user("bo")), { code: "UNAUTHENTICATED" });
});

test("reads are fully consistent without a token", async (t) => {
  const sent = [];
  const client = open(await proxy(t, async (response, _, incoming) => {
    sent.push(JSON.parse(await text(incoming)).consistency);
    response.end("{}");
  }));
  for (const c of [client, client.atLeast("t"), client.atLeast("t").atLeast("")]) {
    await assert.rejects(c.check(doc("a"), "view", user("bo")), { code: "UNKNOWN" });
  }
  assert.deepEqual(sent, [{ fullyConsistent: true }, { atLeastAsFresh: { token: "t" } }, { fullyConsistent: true }]);
});

test("a mistaken argument never widens a call", async () => {
  for (const call of [
    ...["", "*", undefined].flatMap((id) => [() => pemba.touch(viewer("b", id)), () => pemba.deleteObject(user(id))]),
    ...["", null, new Date(NaN)].map((expiresAt) => () => pemba.touch(viewer("b", "bo", { expiresAt }))),
    ...[{ caveat: "" }, { context: {} }, { expires: new Date() }, new Date()].map((c) => () => pemba.touch(viewer("b", "bo", c))),
    ...["", undefined, "a b"].map((prefix) => () => pemba.lookupResources("document", "view", user("bo"), { prefix })),
    ...[{ id: "" }, { id: undefined }, { subject: undefined }].map((f) => () => pemba.read({ type: "document", ...f })),
    () => pemba.commit({ requires: [], touch: [viewer("b", "bo")] }),
    () => pemba.check(doc("b"), "view", ["group", "hr", "member"]),
    () => pemba.read({ type: "document" }).page(0),
    () => pemba.watch({ after: "" }).next(),
    () => connect([]),
    () => connect("localhost:8080"),
  ]) await assert.rejects(async () => call(), { code: "INVALID_ARGUMENT" }, String(call));
});

test("conditional answers throw, and wildcards keep their exclusions", async (t) => {
  t.after(async () => pemba.delete(...(await pemba.read({ type: "document", id: "c" }).all())));
  await pemba.touch([doc("c"), "viewer", ["user:*"]], [doc("c"), "owner", user("al")], [doc("c"), "banned", user("cy"), { caveat: "office" }]);
  const missing = { reason: "MISSING_CONTEXT", message: /hour/ };
  await assert.rejects(pemba.check(doc("c"), "view", user("cy")), missing);
  await assert.rejects(pemba.checkEach([doc("c"), "view", user("cy")]), missing);
  await assert.rejects(pemba.lookupResources("document", "view", user("cy")).all(), missing);
  await assert.rejects(pemba.lookupSubjects(doc("c"), "view", "user").all(), missing);
  assert.equal(await pemba.check(doc("c"), "view", user("cy"), { hour: 20 }), true);
  const subjects = pemba.lookupSubjects(doc("c"), "view", "user", { context: { hour: 9 }, prefix: "a" });
  const { items, next } = await subjects.page(1);
  assert.deepEqual(items, [{ wildcard: true, excluded: ["cy"] }]);
  assert.deepEqual((await subjects.page(1, next)).items, [{ id: "al" }]);
  assert.equal((await subjects.all()).length, 2);
});

test("constraints", async () => {
  const owner = [["org", "acme"], "owner", user("olga")];
  const member = [["org", "acme"], "member", user("max")];
  await pemba.touch(owner, member);
  await assert.rejects(pemba.delete(owner), { code: "FAILED_PRECONDITION", reason: "CONSTRAINT_VIOLATED", constraint: "org#has_owner" });
  await pemba.delete(owner, member);
});

test("guards", async () => {
  await pemba.touch([doc("d"), "owner", user("ana")]);
  const [ana, eve] = ["ana", "eve"].map((id) => [[doc("d"), "share", user(id)]]);
  const create = [viewer("d", "bo")];
  await assert.rejects(pemba.commit({ require: eve, create }), { reason: "GUARD_FAILED" });
  await assert.rejects(pemba.commit({ forbid: ana, create }), { reason: "GUARD_FAILED" });
  const transaction = { require: ana, forbid: eve, create, idempotencyKey: "d" };
  assert.equal(await pemba.commit(transaction), await pemba.commit(transaction));
  await assert.rejects(pemba.commit({ create }), { code: "ALREADY_EXISTS" });
});

test("pages by prefix, also if the header is dropped", async (t) => {
  const ids = [encodeId("t2/a.txt"), "t2/b", "t2/c"];
  await pemba.touch(...[...ids, "t1/a", "t1/b", "t1/c", "t3/a"].map((id) => viewer(id, "pat")));
  const dropping = await proxy(t, async (response, forward, incoming) => {
    delete incoming.headers["pemba-id-prefix"];
    response.end(await text(await forward()));
  });
  for (const url of [server.http, dropping]) {
    const list = open(url).lookupResources("document", "view", user("pat"), { prefix: "t2/" });
    const { items, next } = await list.page(2);
    assert.deepEqual([items, await list.page(2, next), await list.all()], [ids.slice(0, 2), { items: ids.slice(2) }, ids]);
  }
});

test("lists with a filter, which is never ignored", async (t) => {
  const owned = (id) => [doc(id), "owner", user("wes")];
  await pemba.touch(...["w1", "w2", "w3"].map((id) => viewer(id, "wim")), ...["w1", "w3", "w4"].map(owned));
  const where = ["owner", user("wes")];
  const list = (client, options = { where }) => client.lookupResources("document", "view", user("wim"), options);
  const { items, next } = await list(pemba).page(1);
  assert.deepEqual([items, (await list(pemba).page(1, next)).items], [["w1"], ["w3"]]);
  assert.deepEqual(await list(pemba.withContextual(owned("w2"))).all(), ["w1", "w2", "w3"]);
  assert.throws(() => list(pemba, { where: undefined }), { code: "INVALID_ARGUMENT" });
  const unrouted = await proxy(t, (response) => response.writeHead(404).end('{"code":5,"message":"Not Found"}'));
  await assert.rejects(list(open(unrouted)).all(), { code: "NOT_FOUND" });
});

test("a faulty member never shortens a list", async (t) => {
  const ids = ["e1", "e2", "e3"];
  await pemba.touch(...ids.map((id) => viewer(id, "ed")));
  async function list(fault) {
    const faulty = await proxy(t, async (response, forward) => fault(response, (await text(await forward())).split(/(?<=\n)/)[0]));
    return openAtFirst([faulty, server.http]).lookupResources("document", "view", user("ed")).all();
  }
  await Promise.all([
    () => {},
    (response, line) => response.write(line),
    (response, line) => response.write(line, () => response.destroy()),
    (response, line) => response.end(line),
    (response, line) => response.end(line.slice(0, 20)),
    (response, line) => response.end(line + '{"error":{"code":14,"message":"draining"}}\n'),
    (response) => response.writeHead(502).end("Bad Gateway"),
    (response) => response.writeHead(429).end('{"code":8,"message":"busy","details":[{"retryDelay":"0.010s"}]}'),
  ].map(async (fault) => assert.deepEqual(await list(fault), ids, String(fault))));
  const failing = await proxy(t, async (response, forward) => response.end((await text(await forward())) + '{"error":{"code":13,"message":"broken"}}\n'));
  await assert.rejects(open(failing).lookupResources("document", "view", user("ed")).all(), { code: "INTERNAL" });
});

test("a write whose response is lost applies once", async (t) => {
  const lossy = await proxy(t, async (response, forward) => {
    await text(await forward());
    response.destroy();
  });
  await openAtFirst([lossy, server.http]).commit({ create: [[["group", "f"], "member", user("fay")], [doc("f"), "viewer", ["group#member", "f"]]] });
  const { deleted, token } = await openAtFirst([lossy, server.http]).deleteObject(["group", "f"]);
  assert.equal(deleted, 2);
  assert.equal(await pemba.atLeast(token).check(doc("f"), "view", user("fay")), false);
  assert.equal((await pemba.deleteObject(["group", "f"])).deleted, 0);
});

// A client whose requests get the responses in turn, and then the last one. sent has the requests.
function scripted(...responses) {
  const sent = [];
  async function fetch(_, { headers, body }) {
    const [status, answer] = responses[Math.min(sent.length, responses.length - 1)];
    sent.push([headers["idempotency-key"], body]);
    return Response.json(answer, { status });
  }
  return { client: connect(server.http, key, { fetch }), sent };
}
const refusal = (code, info = {}) => [400, { code, message: "no", details: [info] }];
const accepted = [200, { writtenAt: { token: "t" } }];

test("only a result of the log ends the doubt about an earlier attempt", async () => {
  for (const [response, byLog] of [
    [refusal(9, { metadata: { guard_resource: "document:a" } }), true],
    [refusal(9, { metadata: { constraint_name: "c" } }), true],
    [refusal(3, { metadata: { details_omitted: "true" } }), true],
    [refusal(6, { reason: "ERROR_REASON_ATTEMPT_TO_RECREATE_RELATIONSHIP" }), true],
    [refusal(3, { reason: "ERROR_REASON_TOO_MANY_RELATIONSHIPS_FOR_TRANSACTIONAL_DELETE" }), true],
    [refusal(3, { metadata: { constraint_name: "c" } }), false],
    [refusal(8, { retryDelay: "600s" }), false],
    [refusal(7), false],
  ]) {
    const alone = scripted(response);
    await assert.rejects(settle(alone.client.touch(viewer("s", "bo"))), { unknownOutcome: false });
    assert.equal(alone.sent.length, 1);
    const write = scripted(refusal(14), response).client.touch(viewer("s", "bo"));
    await assert.rejects(write, { unknownOutcome: !byLog });
    await assert.rejects(settle(write), { unknownOutcome: !byLog });
  }
});

test("settle repeats the same request, but not after its key may have expired", async (t) => {
  const context = { hour: 9 };
  const { client, sent } = scripted(refusal(13), refusal(13), accepted);
  const write = client.touch(viewer("s", "bo", { caveat: "office", context }));
  await assert.rejects(write);
  context.hour = 10;
  assert.equal(await settle(write), "t");
  assert.deepEqual(sent, [sent[0], sent[0], sent[0]]);

  const automatic = scripted(refusal(13), accepted).client.deleteObject(doc("s"));
  const own = scripted(refusal(13), accepted).client.withIdempotencyKey("job").writeSchema(schema);
  await Promise.allSettled([automatic, own]);
  const now = performance.now();
  const clock = t.mock.method(performance, "now", () => now + 90_000);
  await assert.rejects(settle(automatic), { unknownOutcome: true, message: /too old/ });
  assert.equal(await settle(own), "t");
  clock.mock.mockImplementation(() => now + 570_000);
  await assert.rejects(settle(own), { unknownOutcome: true, message: /too old/ });
});

test("settle sends no write that was never sent, and knows only the client's promises", async () => {
  const { client, sent } = scripted(accepted);
  await assert.rejects(settle(client.withSignal(AbortSignal.abort()).touch(viewer("s", "bo"))), { name: "AbortError" });
  await assert.rejects(settle(client.touch(viewer("s", ""))), { code: "INVALID_ARGUMENT", unknownOutcome: false });
  await assert.rejects(settle(Promise.reject(new Error("wrapped"))), { code: "INVALID_ARGUMENT", unknownOutcome: true });
  for (const bad of ["", undefined, "a b", "é", "k".repeat(129)]) assert.throws(() => client.withIdempotencyKey(bad), { code: "INVALID_ARGUMENT" });
  assert.deepEqual(sent, []);
});

test("a late grant does not revert the same client's delete", async () => {
  const removals = {
    name: (client, id) => client.delete(viewer(id, id)),
    key: (client, id) => client.withIdempotencyKey(id).delete(viewer(id, id)),
    filter: (client, id) =>
      client.commit({ forbid: [[doc(id), "view", user("next")]], deleteMatching: [{ type: "document", id }], create: [viewer(id, "next")] }),
    object: (client, id) => client.deleteObject(user(id)),
    member: (client, id) => client.allowRemaining().deleteWithin(user(id), doc(id), { owns: "document#viewer" }),
    cascade: (client, id) => client.deleteCascade(user(id), "document#viewer"),
  };
  for (const [name, remove] of Object.entries(removals)) {
    const id = `late-${name}`;
    let deliver;
    async function delaying(url, request) {
      if (deliver) return fetch(url, request);
      deliver = () => fetch(url, { ...request, signal: undefined });
      return Response.json({ code: 13, message: "delayed" }, { status: 500 });
    }
    const client = connect(server.http, key, { timeout: 120_000, fetch: delaying });
    await assert.rejects(client.touch(viewer(id, id)), { unknownOutcome: true });
    await remove(client, id);
    assert.equal((await deliver()).status, 200);
    assert.equal(await pemba.check(doc(id), "view", user(id)), false, name);
  }
});

test("a delete fails until a late grant is settled, and other deletes do not wait", async () => {
  const { client, sent } = scripted(refusal(13), accepted, accepted, refusal(7), accepted);
  await assert.rejects(client.touch(viewer("s", "bo")));
  await client.delete(viewer("s", "cy"));
  const revocation = client.delete(viewer("s", "bo"));
  await assert.rejects(revocation, { unknownOutcome: true });
  await settle(revocation);
  await client.delete(viewer("s", "bo"));
  const operations = sent.map(([, body]) => /OPERATION_(\w+)/.exec(body)[1]);
  assert.equal(operations.join(" "), "TOUCH DELETE DELETE TOUCH DELETE TOUCH DELETE DELETE");
});

test("a cascade keeps what has another parent", async () => {
  await pemba.touch(viewer("own", "leaver"), viewer("joint", "leaver"), viewer("joint", "stayer"));
  const { deleted, objects, kept, revisions, token } = await pemba.deleteCascade(user("leaver"), "document#viewer");
  assert.deepEqual([deleted, objects, kept, revisions.length], [2, { document: 1, user: 1 }, { document: 1 }, 1]);
  assert.equal(await pemba.atLeast(token).check(doc("joint"), "view", user("stayer")), true);
  assert.equal((await pemba.deleteObject(user("stayer"))).deleted, 1);
  await assert.rejects(pemba.deleteCascade(user("leaver")), { code: "INVALID_ARGUMENT" });
});

test("a tenant owns the groups to which it points", async () => {
  const grant = (id, group) => [doc(id), "viewer", ["group#member", group]];
  const member = (group, id) => [["group", group], "member", user(id)];
  await pemba.touch(grant("owning", "owned"), grant("owning", "common"), grant("foreign", "common"));
  await pemba.touch(member("owned", "ola"), member("owned", "pia"), member("common", "ola"));
  const owns = { owns: "document#viewer" };
  const removed = await pemba.allowRemaining().deleteWithin(user("ola"), doc("owning"), owns);
  assert.deepEqual([removed.deleted, removed.ownership], [1, { owned: { group: 1 }, shared: { group: 1 }, unowned: {} }]);
  const deleted = await pemba.deleteCascade(doc("owning"), owns);
  assert.deepEqual([deleted.deleted, deleted.ownership], [3, removed.ownership]);
  assert.equal(await pemba.atLeast(deleted.token).check(doc("foreign"), "view", user("ola")), true);
  await assert.rejects(pemba.deleteCascade(doc("owning"), { own: "document#viewer" }), { code: "INVALID_ARGUMENT" });
});

test("a member leaves a tenant, and keeps her bans", async () => {
  const team = ["group", "within"];
  const shared = [doc("within"), "viewer", ["group#member", "within"]];
  await pemba.touch([team, "member", user("mo")], shared, [doc("within"), "owner", user("mo")], [doc("within"), "banned", user("mo")], [doc("beyond"), "owner", user("mo")]);
  const { token, ownership, lifted, unlinked, keptBans, ...result } = await pemba.allowRemaining().deleteWithin(user("mo"), team, "document#viewer");
  assert.deepEqual(result, { deleted: 2, bans: { "document#banned": 1 }, shared: {}, unreached: {}, unfollowed: {}, remaining: { "document#share": 1, "document#view": 1 } });
  assert.deepEqual([ownership.owned, lifted, unlinked], [{}, {}, { "document#owner": 1 }]);
  assert.deepEqual(await pemba.atLeast(token).checkEach([doc("within"), "share", user("mo")], [doc("beyond"), "share", user("mo")]), [false, true]);
  // A tenant without objects needs no relations.
  await pemba.touch([["group", "bare"], "member", user("mo")], [["group", "bare"], "member", user("al")]);
  assert.equal((await pemba.deleteWithin(user("mo"), ["group", "bare"])).deleted, 1);
});

test("a delete gives nobody access, and an incomplete one has its result", async (t) => {
  const own = await start({
    schema: `definition user {}
definition org { relation member: user }
definition team { relation member: user }
definition doc {
  relation org: org
  relation viewer: user | user:* | team#member
  relation banned: user | team#member
  permission view = viewer - banned
}`,
    relationships: [
      "doc:public#viewer@user:*", "doc:public#banned@user:eve", "doc:public#banned@team:out#member", "team:out#member@user:bo",
      "org:acme#member@user:bo", "doc:theirs#org@org:acme", "doc:theirs#viewer@team:out#member",
    ],
  });
  t.after(() => own.stop());
  const client = open(own.http);
  const failure = (call) => call.then(() => assert.fail("the call succeeded"), (error) => error);
  await assert.rejects(client.deleteWithin(user("bo"), ["org", "acme"]), { code: "FAILED_PRECONDITION", message: /doc#org/ });
  /** Returns a client whose first request times out, and is then delivered by deliver(). */
  function delayed() {
    const late = {};
    late.client = connect(own.http, key, {
      timeout: 120_000,
      async fetch(url, request) {
        if (late.deliver) return fetch(url, request);
        late.deliver = () => fetch(url, { ...request, signal: undefined });
        return Response.json({ code: 13, message: "delayed" }, { status: 500 });
      },
    });
    return late;
  }

  const { keptBans } = await client.deleteObject(user("eve"));
  assert.deepEqual(keptBans, { count: 1, examples: [[["doc", "public"], "banned", user("eve")]] });
  assert.equal((await client.allowGain().deleteObject(user("eve"))).deleted, 1);

  const removal = [user("bo"), ["org", "acme"], "doc#org"];
  for (const deleted of [1, 0]) {
    const { reason, result } = await failure(client.deleteWithin(...removal));
    assert.deepEqual([reason, result.deleted, result.remaining["doc#view"], typeof result.token], ["INCOMPLETE", deleted, 1, "string"]);
  }
  await client.allowRemaining().deleteWithin(...removal);

  const late = delayed();
  await assert.rejects(late.client.touch([["doc", "late"], "viewer", user("bo")]), { unknownOutcome: true });
  const { reason, result, unknownOutcome } = await failure(settle(late.client.deleteObject(user("bo"))));
  assert.deepEqual([reason, result.deleted, unknownOutcome], ["INCOMPLETE", 2, false]);
  await late.deliver();
  assert.equal(await client.check(["doc", "late"], "view", user("bo")), false);

  const team = ["team", "out"];
  await client.touch([team, "member", user("bo")]);
  await assert.rejects(client.deleteObject(team), { reason: "WOULD_GRANT", unknownOutcome: false });
  await assert.rejects(settle(delayed().client.deleteObject(team)), { reason: "WOULD_GRANT", unknownOutcome: true });
  assert.equal((await client.allowGain().deleteObject(team)).deleted, 3);
});

test("a timeout or a signal ends a call", async (t) => {
  const controller = new AbortController();
  const silent = await proxy(t, () => controller.abort());
  await assert.rejects(open(silent).withSignal(controller.signal).watch({ after: "t" }).next(), { name: "AbortError" });
  await assert.rejects(connect(silent, key, { timeout: 50 }).touch(viewer("g", "bo")), { code: "DEADLINE_EXCEEDED" });
});

test("a watch resumes without gaps or repeats", async (t) => {
  const relationship = viewer("w", "wu");
  let connections = 0;
  let touched;
  // The first watch fails before any message, the second within a revision, the others after one.
  const flaky = await proxy(t, async (response, forward, incoming) => {
    if (incoming.url !== "/v1/watch") return response.end(await text(await forward()));
    if (++connections === 1) {
      touched = await pemba.touch(relationship, viewer("unwatched", "wu"));
      return response.destroy();
    }
    const input = await forward();
    for await (const line of createInterface({ input }).on("error", () => {})) {
      response.write(line + "\n");
      if (connections === 2 || JSON.parse(line).result.isCheckpoint) return response.end();
    }
  });
  const watch = open(flaky).withSignal(AbortSignal.timeout(120_000)).watch({ filters: [{ type: "document", id: "w" }] });
  assert.deepEqual((await watch.next()).value, { token: touched, touched: [relationship], deleted: [], schemaChanged: false });
  assert.ok(connections >= 3, "a revision was reported before its checkpoint");
  const deleted = { token: await pemba.delete(relationship), touched: [], deleted: [relationship], schemaChanged: false };
  await pemba.writeSchema(schema + "definition team {}");
  for (const changes of [watch, pemba.watch({ after: touched })]) {
    assert.deepEqual((await changes.next()).value, deleted);
    assert.equal((await changes.next()).value.schemaChanged, true);
    await changes.return();
  }
  await assert.rejects(pemba.watch({ after: "nonsense" }).next(), { code: "INVALID_ARGUMENT" });
});

test("a watch resumes when a proxy hides a lost host", async (t) => {
  const after = await pemba.touch(viewer("hidden", "first"));
  const token = await pemba.touch(viewer("hidden", "second"));
  let connections = 0;
  // The first watch falls silent, and the second never opens. The others begin with a heartbeat.
  const hiding = await proxy(t, async (response, forward, incoming) => {
    assert.equal(incoming.headers["pemba-heartbeats"], "true");
    connections++;
    if (connections !== 2) response.write('{"result":{}}\n');
    if (connections > 2) (await forward()).on("error", () => {}).pipe(response);
  });
  const watch = connect(hiding, key, { timeout: 2000 }).watch({ after });
  assert.deepEqual((await watch.next()).value, { token, touched: [viewer("hidden", "second")], deleted: [], schemaChanged: false });
  await watch.return();
});

test("calls spread over the members, and leave one that fails", async (t) => {
  const members = [await member(t), await member(t), await member(t)];
  const client = open(members.map((m) => m.url));
  async function send(count) {
    members.forEach((m) => (m.checks = 0));
    for (let i = 0; i < count; i++) await client.check(doc("a"), "view", user("bo"));
    return members.map((m) => m.checks);
  }
  assert.deepEqual(await send(30), [10, 10, 10]);
  const healthy = members[0].handle;
  members[0].handle = (response) => response.writeHead(503).end("{}");
  assert.equal((await send(30))[0], 1);
  await sleep(1100);
  assert.equal((await send(30))[0], 0);
  members[0].handle = healthy;
  while ((await send(3))[0] === 0) await sleep(100);
});

test("a slow request is sent once, and a member that hangs is left", async (t) => {
  const answer = (response) => response.end('{"permissionship":"PERMISSIONSHIP_HAS_PERMISSION"}');
  const scenario = async (first, others) => {
    const members = [await member(t, first), await member(t, others), await member(t, others)];
    assert.equal(await openAtFirst(members.map((m) => m.url)).check(doc("a"), "view", user("bo")), true);
    return members.reduce((sum, m) => sum + m.checks, 0);
  };
  const slowQuery = (response, isProbe) => sleep(isProbe ? 0 : 4000).then(() => answer(response));
  const slowMember = (response) => sleep(4000).then(() => answer(response));
  assert.deepEqual(await Promise.all([scenario(slowQuery, slowQuery), scenario(slowMember, slowMember), scenario(() => {}, answer)]), [1, 1, 2]);
});

test("one deadline covers a response that trickles", async (t) => {
  const { url } = await member(t, async (response) => {
    while (!response.destroyed) await sleep(20, response.write(" "));
  });
  await assert.rejects(connect(url, key, { timeout: 200 }).check(doc("a"), "view", user("bo")), { code: "DEADLINE_EXCEEDED" });
});

test("a key function and a custom fetch", async () => {
  const keys = [key, "expired"];
  const urls = [];
  const client = connect(server.http, async () => keys.shift() ?? Promise.reject(new Error("the issuer is down")), {
    timeout: 120_000,
    fetch: (url, init) => (urls.push(url), fetch(url, init)),
  });
  assert.equal(await client.check(doc("none"), "view", user("bo")), false);
  await assert.rejects(client.check(doc("none"), "view", user("bo")), { code: "UNAUTHENTICATED", message: /not valid/ });
  await assert.rejects(client.check(doc("none"), "view", user("bo")), { code: "UNAUTHENTICATED", message: /the issuer is down/ });
  assert.equal(urls.length, 2);
});

test("conditional results can count as denials", async (t) => {
  t.after(() => pemba.commit({ deleteMatching: [{ type: "document", id: "h1" }, { type: "document", id: "h2" }] }));
  await pemba.touch(viewer("h1", "hal", { caveat: "office" }), viewer("h1", "ida"), [doc("h2"), "viewer", ["user:*"]], [doc("h2"), "banned", user("jo"), { caveat: "office" }]);
  const reported = [];
  const client = pemba.denyConditional(([[, id], , [, who]], missing) => reported.push(`${id} ${who} ${missing}`));
  assert.equal(await client.check(doc("h1"), "view", user("hal")), false);
  assert.deepEqual(await client.checkEach([doc("h1"), "view", user("hal")], [doc("h1"), "view", user("ida")]), [false, true]);
  assert.deepEqual((await client.lookupResources("document", "view", user("hal")).page(1)).items, ["h2"]);
  assert.deepEqual(await client.lookupSubjects(doc("h1"), "view", "user").all(), [{ id: "ida" }]);
  assert.deepEqual(await client.lookupSubjects(doc("h2"), "view", "user").all(), [{ wildcard: true, excluded: ["jo"] }]);
  assert.deepEqual(reported, [...Array(4).fill("h1 hal hour"), "h2 jo hour"]);
});

test("contextual relationships", async (t) => {
  await pemba.touch([doc("i"), "viewer", ["group#member", "g199"]], [doc("i"), "banned", user("eve")]);
  const groups = (who) => Array.from({ length: 200 }, (_, i) => [["group", `g${i}`], "member", user(who)]);
  const client = pemba.withContextual(...groups("kai")).withContextual(...groups("eve"), [doc("i"), "banned", user("eve"), { caveat: "office", context: { hour: 20 } }]);
  assert.equal(await client.check(doc("i"), "view", user("kai")), true);
  assert.equal(await pemba.check(doc("i"), "view", user("kai")), false);
  assert.deepEqual(await client.checkEach([doc("i"), "view", user("kai")], [doc("i"), "view", user("eve")]), [true, false]);
  assert.deepEqual(await client.lookupResources("document", "view", user("kai")).all(), ["i"]);
  assert.deepEqual(await client.lookupSubjects(doc("i"), "view", "user").all(), [{ id: "kai" }]);
  await assert.rejects(client.commit({ forbid: [[doc("i"), "view", user("kai")]], touch: [viewer("i", "kai")] }), { code: "INVALID_ARGUMENT" });
  const unrouted = await proxy(t, async (response, forward, incoming) => {
    incoming.url = incoming.url.replace("contextual", "unknown");
    const answer = await forward();
    response.writeHead(answer.statusCode).end(await text(answer));
  });
  await assert.rejects(open(unrouted).withContextual(...groups("kai")).check(doc("i"), "view", user("kai")), { code: "NOT_FOUND" });
});

test("a load returns the token to watch from, and a commit replaces a relation", async () => {
  const filters = [{ type: "document", id: "j" }, { subject: user("lu") }];
  assert.deepEqual((await pemba.load(...filters)).relationships, []);
  await pemba.touch(viewer("j", "lu"), viewer("j", "mo"));
  const { relationships, token } = await pemba.load(...filters);
  assert.deepEqual(relationships, [viewer("j", "lu"), viewer("j", "mo")]);
  const replaced = await pemba.commit({ deleteMatching: [{ type: "document", id: "j", relation: "viewer" }], touch: [viewer("j", "lu"), viewer("j", "ned")] });
  for await (const change of pemba.watch({ after: token, filters })) {
    assert.deepEqual(change, { token: replaced, touched: [viewer("j", "ned")], deleted: [viewer("j", "mo")], schemaChanged: false });
    break;
  }
});

test("a watch reports its position while nothing matches", async (t) => {
  const shortRetention = await proxy(t, async (response, forward) => (await forward()).on("error", () => {}).pipe(response.writeHead(200, { "pemba-retention": "0.4" })));
  const after = await pemba.touch(viewer("k", "old"));
  const token = await pemba.touch(viewer("k", "new"));
  for await (const change of open(shortRetention).withSignal(AbortSignal.timeout(50_000)).watch({ after, filters: [{ type: "group" }] })) {
    assert.deepEqual(change, { token, touched: [], deleted: [], schemaChanged: false });
    break;
  }
});

test("a watch resumes after a slow consumer, but not after a limit", async (t) => {
  const after = await pemba.touch(viewer("l", "first"));
  const tokens = [await pemba.touch(viewer("l", "second")), await pemba.touch(viewer("l", "third"))];
  const exhausted = '{"error":{"code":8,"message":"the stream timed out"}}\n';
  const stalling = await proxy(t, async (response, forward) => {
    for await (const line of createInterface({ input: await forward() }).on("error", () => {})) {
      response.write(line + "\n");
      if (JSON.parse(line).result.isCheckpoint) return response.end(exhausted);
    }
  });
  const watch = open(stalling).watch({ after });
  assert.deepEqual([(await watch.next()).value.token, (await watch.next()).value.token], tokens);
  await watch.return();
  const limited = await member(t, (response) => response.end('{"result":{"updates":[]}}\n' + exhausted));
  await assert.rejects(open(limited.url).watch({ after }).next(), { code: "RESOURCE_EXHAUSTED" });
});

test("the test server takes text", async () => {
  const other = await start({ schema });
  await other.write("document:a#viewer@user:*", 'document:b#viewer@user:bo[office:{"hour":9}]', "document:c#viewer@group:hr#member");
  await other.write("document:d#viewer@user:bo[expiration:2001-01-01T00:00:00Z]");
  assert.deepEqual(await other.lookupResources("document", "view", "user:bo"), ["a", "b"]);
  assert.equal(await other.check("document:c", "view", "group:hr#member"), true);
  await other.delete("document:a#viewer@user:*");
  assert.equal(await other.check("document:a", "view", "user:bo"), false);
  await other.stop();
  await assert.rejects(other.check("document:a", "view", "user:bo"), /has stopped/);
});
