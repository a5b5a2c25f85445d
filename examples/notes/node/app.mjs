/** @import { Client, Ref, Relationship } from "@pemba-authz/pemba/client" */
/** @import { Schema } from "./schema.js" */
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";

import { encodeId, PembaError, settle } from "@pemba-authz/pemba/client";

export const pageSize = 20;

/** @type {(name: string) => Ref<"user">} */
const user = (name) => ["user", encodeId(name)];

/** @param {Client<Schema>} pemba */
export function createApp(pemba) {
  const notes = new Map(); // stands in for the application's database
  const lastChange = new Map(); // of each note; stands in for a lock on its row

  /** @type {(id: string, change: () => Promise<unknown>) => Promise<unknown>} */
  function inTurn(id, change) {
    const done = (lastChange.get(id) ?? Promise.resolve()).then(change, change);
    lastChange.set(id, done);
    return done;
  }

  /** @type {(request: import("node:http").IncomingMessage) => Promise<[number, unknown]>} */
  async function route(request) {
    const { method, headers, url = "" } = request;
    // This trusts a header. Replace it with your authentication.
    if (!headers["x-user"]) return [401, "the X-User header is required"];
    const me = user(String(headers["x-user"]));
    const { pathname, searchParams } = new URL(url, "http://localhost");

    if (pathname === "/notes" && method === "POST") {
      let text = "";
      for await (const chunk of request.setEncoding("utf8")) {
        text += chunk;
        if (text.length > 1 << 20) return [400, "request body too large"];
      }
      const id = randomUUID();
      await pemba.touch([["note", id], "owner", me]);
      notes.set(id, text);
      return [200, { id }];
    }
    if (pathname === "/notes" && method === "GET") {
      const { items, next } = await pemba.lookupResources("note", "view", me).page(pageSize, searchParams.get("cursor"));
      return [200, { ids: items, next }];
    }

    const [, id, viewer] = pathname.match(/^\/notes\/([^/]+)(?:\/viewers\/([^/]+))?$/) ?? [];
    if (!notes.has(id)) return [404, "not found"];
    if (!viewer && method === "GET") {
      if (!(await pemba.check(["note", id], "view", me))) return [403, "forbidden"];
      return [200, { text: notes.get(id) }];
    }
    if (!viewer && method === "DELETE") {
      if (!(await pemba.check(["note", id], "share", me))) return [403, "forbidden"];
      await pemba.deleteObject(["note", id]);
      notes.delete(id);
      lastChange.delete(id);
      return [204, ""];
    }
    if (viewer && (method === "PUT" || method === "DELETE")) {
      /** @type {Relationship<Schema>} */
      const grant = [["note", id], "viewer", user(decodeURIComponent(viewer))];
      const change = method === "PUT" ? { touch: [grant] } : { delete: [grant] };
      // A grant that timed out could be applied after its revocation, so each change waits until the
      // one before it has a result.
      await inTurn(id, () => settle(pemba.commit({ require: [[["note", id], "share", me]], ...change })));
      return [204, ""];
    }
    return [404, "not found"];
  }

  return createServer(async (request, response) => {
    const [status, body] = await route(request).catch((error) => fail(request, error));
    const plain = typeof body === "string";
    response.writeHead(status, { "content-type": plain ? "text/plain" : "application/json" });
    response.end(`${plain ? body : JSON.stringify(body)}\n`);
  });
}

/** @type {(request: import("node:http").IncomingMessage, error: Error) => [number, string]} */
function fail({ method, url }, error) {
  const { code, reason } = error instanceof PembaError ? error : {};
  if (reason === "GUARD_FAILED") return [403, "forbidden"];
  console.error(`${method} ${url}: ${error.message}`); // only logged, because it may name other users' data
  const invalid = error instanceof URIError || code === "INVALID_ARGUMENT" || code === "OUT_OF_RANGE" || reason === "ERROR_REASON_INVALID_CURSOR";
  return invalid ? [400, "invalid user name or cursor"] : [503, "authorization is unavailable"];
}
