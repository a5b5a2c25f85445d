import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import test from "node:test";

import { start } from "@pemba-authz/pemba";

import { createApp } from "./app.mjs";
import { connect, pageSize } from "./permissions.mjs";

test("notes", async (t) => {
  const schema = await readFile(new URL("../schema.zed", import.meta.url), "utf8");
  const pemba = await start({ schema });
  const app = createApp(connect(pemba.http)).listen(0, "127.0.0.1");
  t.after(() => app.close().closeAllConnections());
  await once(app, "listening");

  async function expect(status, user, method, path) {
    const response = await fetch(`http://127.0.0.1:${app.address().port}${path}`, { method, headers: { "x-user": user } });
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
  const bo = "user:bo";
  await pemba.write(...[...ids, "revoked"].map((id) => `note:${id}#viewer@${bo}`));
  await pemba.delete(`note:revoked#viewer@${bo}`);
  assert.deepEqual(await pemba.lookupResources("note", "view", bo), ids);
  const first = await expect(200, "bo", "GET", "/notes");
  const second = await expect(200, "bo", "GET", `/notes?cursor=${encodeURIComponent(first.next)}`);
  assert.deepEqual([...first.ids, ...second.ids].sort(), ids);
  assert.equal(second.next, undefined);
  await expect(400, "eve", "GET", `/notes?cursor=${encodeURIComponent(first.next)}`);

  // A check that fails does not grant access.
  await pemba.stop();
  await expect(503, "ana@example.com", "GET", `/notes/${id}`);
});
