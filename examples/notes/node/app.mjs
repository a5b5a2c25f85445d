import { randomUUID } from "node:crypto";
import { createServer } from "node:http";

const INVALID_ARGUMENT = 3;
const FAILED_PRECONDITION = 9;
const OUT_OF_RANGE = 11;

// This trusts a header. Replace it with your authentication.
const currentUser = (request) => request.headers["x-user"];

export function createApp(pemba) {
  const notes = new Map(); // stands in for the application's database

  async function guard(id, permission, user, next) {
    const note = notes.get(id);
    if (!note) return [404, "not found"];
    return (await pemba.check(note, permission, user)) ? next(note) : [403, "forbidden"];
  }

  async function create(request, user) {
    const note = { id: randomUUID(), text: "" };
    for await (const chunk of request.setEncoding("utf8")) {
      note.text += chunk;
      if (note.text.length > 1 << 20) return [400, "request body too large"];
    }
    await pemba.write("OPERATION_TOUCH", note, "owner", user);
    notes.set(note.id, note);
    return [200, { id: note.id }];
  }

  async function list(user, cursor) {
    try {
      return [200, await pemba.lookup(user, cursor)];
    } catch (error) {
      if (cursor && error.code === FAILED_PRECONDITION) return [400, "invalid cursor"]; // such as another user's
      throw error;
    }
  }

  async function route(request) {
    const user = currentUser(request);
    if (!user) return [401, "the X-User header is required"];
    const { method } = request;
    const { pathname, searchParams } = new URL(request.url, "http://localhost");
    if (pathname === "/notes" && method === "POST") return create(request, user);
    if (pathname === "/notes" && method === "GET") return list(user, searchParams.get("cursor"));

    const [, id, viewer] = pathname.match(/^\/notes\/([^/]+)(?:\/viewers\/([^/]+))?$/) ?? [];
    if (!viewer && method === "GET") return guard(id, "view", user, (note) => [200, { text: note.text }]);
    const operation = { PUT: "OPERATION_TOUCH", DELETE: "OPERATION_DELETE" }[method];
    if (!viewer || !operation) return [404, "not found"];
    return guard(id, "share", user, async (note) => {
      await pemba.write(operation, note, "viewer", decodeURIComponent(viewer));
      return [204, ""];
    });
  }

  return createServer(async (request, response) => {
    const [status, body] = await route(request).catch(fail);
    const plain = typeof body === "string";
    response.writeHead(status, { "content-type": plain ? "text/plain" : "application/json" });
    response.end(`${plain ? body : JSON.stringify(body)}\n`);
  });
}

// The details go to the log, because they may name other users' data.
function fail(error) {
  console.error(error.message);
  const invalid = error instanceof URIError || [INVALID_ARGUMENT, OUT_OF_RANGE].includes(error.code);
  return invalid ? [400, "invalid user name or cursor"] : [503, "authorization is unavailable"];
}
