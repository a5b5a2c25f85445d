export const pageSize = 20;

const resource = (note) => ({ objectType: "note", objectId: note.id });
// Names are encoded, because IDs cannot contain "@" or ".", and "*" is the wildcard.
const hex = (text) => Buffer.from(text).toString("hex").replace(/../g, "=$&");
const encode = (name) => (/^$|^=_|[^\w/|=+-]/.test(name) ? "=_" + name.replace(/[^\w/|+-]+/g, hex) : name);
const subject = (user) => ({ object: { objectType: "user", objectId: encode(user) } });
const consistency = (token) => (token ? { atLeastAsFresh: { token } } : { fullyConsistent: true });
const failure = ({ message, code }) => Object.assign(new Error(message), { code });

export function connect(url, key) {
  async function post(path, body) {
    const response = await fetch(url + path, {
      method: "POST",
      headers: { "content-type": "application/json", ...(key && { authorization: `Bearer ${key}` }) },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(10_000),
    });
    if (response.ok) return response;
    const status = await response.json();
    throw failure(status.error ?? status);
  }

  async function check(note, permission, user) {
    const response = await post("/v1/permissions/check", {
      resource: resource(note), permission, subject: subject(user), consistency: consistency(note.token),
    });
    return (await response.json()).permissionship === "PERMISSIONSHIP_HAS_PERMISSION";
  }

  function write(operation, note, relation, user) {
    const run = async () => {
      note.token = undefined; // a write that times out may still commit
      const response = await post("/v1/relationships/write", {
        updates: [{ operation, relationship: { resource: resource(note), relation, subject: subject(user) } }],
      });
      note.token = (await response.json()).writtenAt.token;
    };
    // One write at a time: an older token must not replace a newer one.
    return (note.writing = Promise.resolve(note.writing).then(run, run));
  }

  async function lookup(user, cursor) {
    const response = await post("/v1/permissions/resources", {
      resourceObjectType: "note", permission: "view", subject: subject(user), consistency: consistency(),
      optionalLimit: pageSize, optionalCursor: cursor ? { token: cursor } : undefined,
    });
    const results = (await response.text()).split("\n").filter(Boolean).map((line) => {
      const { result, error } = JSON.parse(line);
      if (error) throw failure(error); // a stream can fail after status 200
      return result;
    });
    const allowed = results.filter((r) => r.permissionship === "LOOKUP_PERMISSIONSHIP_HAS_PERMISSION");
    return { ids: allowed.map((r) => r.resourceObjectId), next: results[pageSize - 1]?.afterResultCursor?.token };
  }

  return { check, write, lookup };
}
