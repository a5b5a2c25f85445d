// A watch that resumes after failures, and reports its position.
/** @import { Change } from "./client.js" */
/** @import { Call, transport } from "./transport.js" */
import { fromRelationship, required } from "./messages.js";
import { first, PembaError, sleep, transient } from "./transport.js";

// How long a watch keeps a newer position to itself, in milliseconds. It is long enough that a loop
// which acts on every change rarely acts in vain.
const maxUnreported = 60_000;

// A balancer may send several requests in a row to a lost host.
const maxUnopened = 4;

// Requests empty messages while the server is too busy for a checkpoint.
const heartbeats = { "pemba-heartbeats": "true" };

/** A change that only has a token. @param {string} token @returns {Change} */
export const position = (token) => ({ touched: [], deleted: [], schemaChanged: false, token });

/** A revision can span several messages. @param {any} message @param {AsyncGenerator<any, void>} lines */
async function untilCheckpoint(message, lines) {
  /** @type {Omit<Change, "token">} */
  const change = { touched: [], deleted: [], schemaChanged: false };
  for (; ; message = await first(lines)) {
    for (const { operation, relationship } of message.updates ?? []) {
      change[operation === "OPERATION_DELETE" ? "deleted" : "touched"].push(fromRelationship(relationship));
    }
    const { "pemba-actor": actor, "pemba-on-behalf-of": person, "pemba-reason": reason } = message.optionalTransactionMetadata ?? {};
    if (typeof person === "string") change.onBehalfOf = person;
    if (typeof reason === "string") change.reason = reason;
    if (actor && (change.onBehalfOf || change.reason)) change.actor = actor;
    if (message.schemaUpdated) change.schemaChanged = true;
    if (message.isCheckpoint) return { ...change, token: message.changesThrough.token };
  }
}

/**
 * @param {ReturnType<typeof transport>} send
 * @param {{ token: string, reported?: string, filters?: object[], signal?: AbortSignal }} start `reported` is the caller's last token
 * @returns {AsyncGenerator<Change, void>}
 */
export async function* follow(send, { token, reported, filters, signal }) {
  const body = { optionalRelationshipFilters: filters, optionalUpdateKinds: ["WATCH_KIND_INCLUDE_CHECKPOINTS", "WATCH_KIND_INCLUDE_SCHEMA_UPDATES"] };
  let interval = maxUnreported;
  /** @type {number | undefined} */
  let unreportedSince;
  let established = false; // a server has accepted the watch
  let refused = false; // its credential was refused since the last checkpoint
  let silences = 0; // open streams that timed out since then
  let unopened = 0; // requests that timed out without a message since then

  /** @type {Call["watching"]} */
  const watching = (headers) => {
    established = true;
    const retention = Number(headers.get("pemba-retention")) * 1000;
    interval = Math.min(maxUnreported, retention / 4 || Infinity);
  };

  /** @param {Change} change */
  function report(change) {
    if (!change.touched.length && !change.deleted.length && !change.schemaChanged) {
      if (change.token === reported) return false;
      unreportedSince ??= performance.now();
      if (performance.now() - unreportedSince < interval) return false;
    }
    reported = change.token;
    unreportedSince = undefined;
    return true;
  }

  for (; ; await sleep(100, signal)) {
    const optionalStartCursor = { token: required("token", token) };
    const call = { path: "/v1/watch", body: { ...body, optionalStartCursor }, headers: heartbeats, signal, watching, silences: () => silences };
    /** @type {{ lines: AsyncGenerator<any, void>, head: any } | undefined} */
    let stream;
    let advanced = false;
    try {
      stream = await send(call, async (lines) => ({ lines, head: await first(lines) }));
      const { lines, head } = stream;
      for (let message = head; ; message = await first(lines)) {
        const change = await untilCheckpoint(message, lines);
        token = change.token;
        advanced = true;
        refused = false;
        silences = 0;
        unopened = 0;
        if (report(change)) yield change;
      }
    } catch (error) {
      const code = error instanceof PembaError ? error.code : "";
      if (["UNAUTHENTICATED", "PERMISSION_DENIED"].includes(code) && established && !refused) {
        refused = true; // the key function may have a newer credential
        continue;
      }
      if (code === "DEADLINE_EXCEEDED") {
        if (stream) silences++;
        else unopened++;
        if (unopened < maxUnopened) continue;
      }
      // The server ends a stream that the caller did not read for too long. On a new stream, the same error is a limit.
      const stalled = advanced && code === "RESOURCE_EXHAUSTED";
      if (stalled || (stream && transient(error))) continue;
      // Without a token, the caller's next watch would skip the changes during the outage.
      if (!reported && transient(error)) yield position(token);
      throw error;
    } finally {
      await stream?.lines.return();
    }
  }
}
