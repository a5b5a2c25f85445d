import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { connect, start } from "@pemba-authz/pemba";

import { createApp, pageSize } from "./app.mjs";

test("notes", async (t) => {
  const schema = await readFile(new URL("../schema.zed", import.meta.url), "utf8");
  const pemba = await start({ schema });
  const app = createApp(connect(pemba.http)).listen(0, "127.0.0.1");
  t.after(() => app.close().closeAllConnections());
  await once(app, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (app.address());

  /** @type {(status: number, user: string, method: string, path: string) => Promise<any>} */
  async function expect(status, user, method, path) {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers: { "x-user": user } });
    assert.equal(response.status, status, `${method} ${path} as ${user}`);
    return status === 200 ? response.json() : response.text();
  }

  const { id } = await expect(200, "ana@example.com", "POST", "/notes");
  await expect(204, "ana@example.com", "PUT", `/notes/${id}/viewers/bo`);
  await expect(200, "bo", "GET", `/notes/${id}`);
  await expect(403, "bo", "PUT", `/notes/${id}/viewers/eve`);
  await expect(204, "ana@example.com", "DELETE", `/notes/${id}/viewers/bo`);
  await expect(403, "bo", "GET", `/notes/${id}`);
  await expect(401, "", "GET", `/notes/${id}`);

  const ids = Array.from({ length: pageSize + 2 }, (_, i) => `n${i}`).sort();
  await pemba.write(...ids.map((id) => `note:${id}#viewer@user:bo`));
  const first = await expect(200, "bo", "GET", "/notes");
  const second = await expect(200, "bo", "GET", `/notes?cursor=${encodeURIComponent(first.next)}`);
  assert.deepEqual([...first.ids, ...second.ids].sort(), ids);
  assert.equal(second.next, undefined);
  await expect(400, "eve", "GET", `/notes?cursor=${encodeURIComponent(first.next)}`);

  const other = await expect(200, "cy", "POST", "/notes");
  await expect(403, "bo", "DELETE", `/notes/${other.id}`);
  await expect(204, "cy", "DELETE", `/notes/${other.id}`);
  assert.deepEqual(await expect(200, "cy", "GET", "/notes"), { ids: [] });

  // A check that fails does not grant access.
  await connect(pemba.http).writeSchema(schema.replace("permission view", "permission read"));
  await expect(503, "ana@example.com", "GET", `/notes/${id}`);
});

test("a grant that is delayed does not outlast its revocation", async (t) => {
  const schema = await readFile(new URL("../schema.zed", import.meta.url), "utf8");
  const pemba = await start({ schema });
  /** @type {(() => Promise<Response>) | undefined} */
  let deliver;
  /** @type {Promise<Response> | undefined} */
  let revoked;
  /** @type {(url: string, init: RequestInit) => Promise<Response>} */
  async function delaying(url, init) {
    if (!url.endsWith("/transactions/write") || revoked) return fetch(url, init);
    if (!deliver) {
      deliver = () => fetch(url, { ...init, signal: null });
      return new Response("", { status: 500 });
    }
    revoked = call("DELETE", `/${id}/viewers/bo`);
    await Promise.race([revoked, sleep(100)]); // it must not overtake the repetition
    return fetch(url, init);
  }
  const app = createApp(connect(pemba.http, undefined, { fetch: delaying })).listen(0, "127.0.0.1");
  t.after(() => app.close().closeAllConnections());
  await once(app, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (app.address());
  /** @type {(method: string, path: string) => Promise<Response>} */
  const call = (method, path) => fetch(`http://127.0.0.1:${port}/notes${path}`, { method, headers: { "x-user": "ana" } });

  const { id } = /** @type {{ id: string }} */ (await (await call("POST", "")).json());
  assert.equal((await call("PUT", `/${id}/viewers/bo`)).status, 204);
  assert.equal((await revoked)?.status, 204);
  assert.equal((await deliver?.())?.status, 200);
  assert.equal(await pemba.check(`note:${id}`, "view", "user:bo"), false);
});
