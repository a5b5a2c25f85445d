// Writes with an unknown outcome. A write is settled once the log has a result under its idempotency
// key, because every later copy then gets that result and writes nothing. As in the Go client:
//
// - An attempt that ends without a verdict leaves a copy that may be applied at any time.
// - Only a result of the log ends that doubt. Any other refusal concerns one attempt.
// - A caller's own key is in doubt from the start, because another process may have sent it.
// - No repetition outlasts the key, or the write could be applied twice.
/** @import { Call } from "./transport.js" */
/** @import { Covers, OpenWrite, openWrites } from "./open-writes.js" */
import { errorMetadata, invalid, PembaError, sleep, transient } from "./transport.js";

export const automaticKeyPrefix = "pemba-auto:";

// All in milliseconds.
export const automaticKeyLifetime = 120_000;
export const ownKeyLifetime = 600_000;
const lifetimeMargin = 30_000; // for the last repetition to reach the log
const settleTimeout = 60_000;
const firstRoundTimeout = 5000; // doubles with each round; behind a proxy, only a new request can leave a hung member

/**
 * A request for one transaction. It does not change, so it can be sent again.
 * @template T
 * @typedef {object} Write
 * @property {string} key
 * @property {boolean} own the caller chose the key
 * @property {any[]} grants the messages of the relationships that it creates or replaces
 * @property {number} size its updates, filters and guards
 * @property {Covers} [covers] is set if it deletes
 * @property {(first: T) => Promise<T>} again restores its effect, under a new key
 * @property {(options: Pick<Call, "signal" | "timeout" | "failed">) => Promise<T>} send
 */

/**
 * How to settle the promise of each write. Its error cannot carry that, because an aborted call
 * rejects with the signal's reason, which other calls share.
 * @type {WeakMap<Promise<unknown>, () => Promise<any>>}
 */
const settlers = new WeakMap();

/**
 * The errors of incomplete deletes that are sent again, by their results. The second delete cannot
 * see a ban that the first has lifted.
 * @type {WeakMap<any, PembaError>}
 */
const incomplete = new WeakMap();

/** Includes the codes for the failures of a proxy. @param {unknown} error */
const lacksVerdict = (error) => error instanceof PembaError && ["CANCELLED", "DEADLINE_EXCEEDED", "UNAVAILABLE", "UNKNOWN", "INTERNAL"].includes(error.code);

/** Recognizes a delete that has failed with a result. @param {unknown} error @returns {error is PembaError} */
const fellShort = (error) => error instanceof PembaError && error.result !== undefined;

/**
 * Returns a handler for the failure of a delete. It continues with the result of one that fell short
 * if that must be sent again.
 * @param {OpenWrite[]} covered @returns {(error: unknown) => any}
 */
export const continueIfCovered = (covered) => (error) => {
  if (!covered.length || !fellShort(error)) return Promise.reject(error);
  if (error.reason === "INCOMPLETE" && typeof error.result === "object") incomplete.set(error.result, error);
  return error.result;
};

/**
 * Converts the result of a delete, also if it fell short.
 * @template T
 * @param {Promise<T>} deleting @param {(result: T) => T} convert @returns {Promise<T>}
 */
export async function mapResult(deleting, convert) {
  try {
    return convert(await deleting);
  } catch (error) {
    if (fellShort(error)) error.result = convert(error.result);
    throw error;
  }
}

/**
 * Recognizes the refusals that a write with a key can get only from the log. Others, such as an
 * unknown relation or WOULD_GRANT, may come from the member that received the request.
 * @param {unknown} error
 */
function refusedByLog(error) {
  if (!(error instanceof PembaError)) return false;
  const metadata = errorMetadata.get(error) ?? {};
  return Boolean(
    metadata.details_omitted || // a remembered refusal
      error.result !== undefined || // a delete that fell short
      metadata.guard_resource ||
      (metadata.constraint_name && error.code === "FAILED_PRECONDITION") || // a schema's has another code
      error.reason === "ERROR_REASON_ATTEMPT_TO_RECREATE_RELATIONSHIP" ||
      error.reason === "ERROR_REASON_TOO_MANY_RELATIONSHIPS_FOR_TRANSACTIONAL_DELETE",
  );
}

/** @param {string} why @param {unknown} cause */
function unsettled(why, cause) {
  const { code = "UNKNOWN", reason, retryAfter } = cause instanceof PembaError ? cause : {};
  const error = new PembaError(code, `The outcome of the write is unknown, ${why}: ${Object(cause).message ?? cause}`, { reason, retryAfter, cause });
  error.unknownOutcome = true;
  return error;
}

/**
 * Starts a write, and returns a promise that settle() accepts.
 * @template T
 * @param {() => Write<T>} prepare throws for invalid arguments
 * @param {ReturnType<typeof openWrites>} open @param {AbortSignal} [signal]
 * @returns {Promise<T>}
 */
export function startWrite(prepare, open, signal) {
  /** @type {(() => Promise<T>) | undefined} */
  let repeatWrite; // set if the outcome is unknown

  async function run() {
    const write = prepare();
    const lifetime = write.key.startsWith(automaticKeyPrefix) ? automaticKeyLifetime : ownKeyLifetime;
    const repeatUntil = performance.now() + lifetime - lifetimeMargin; // the log cannot have recorded the key earlier
    const active = !signal?.aborted;
    let doubt = false;
    /** @param {unknown} error */
    function failed(error) {
      if (active && (signal?.aborted || lacksVerdict(error))) doubt = true;
    }
    const covered = write.covers ? open.covered(write.covers, write.key) : [];
    /** @param {T} first @param {AbortSignal} [signal] */
    const finish = (first, signal) => deleteAgain(covered, first, write.again, signal);

    /** @type {T} */
    let first;
    try {
      first = await write.send({ signal, failed }).catch(continueIfCovered(covered));
    } catch (error) {
      if (refusedByLog(error)) {
        open.remove(write.key);
      } else if (doubt || write.own) {
        /** @param {number} deadline */
        const repeatOnly = (deadline) => repeat(write, open, { repeatUntil, deadline }, error);
        /** @param {number} deadline */
        const settle = (deadline) => repeatOnly(deadline).then(() => {}, (error) => (refusedByLog(error) ? undefined : Promise.reject(error)));
        if (doubt) open.add(write.key, { grants: write.grants, size: write.size, repeatUntil, settle });
        repeatWrite = () => repeatOnly(performance.now() + settleTimeout).catch(continueIfCovered(covered)).then(finish);
        if (error instanceof PembaError && error !== signal?.reason) error.unknownOutcome = true;
      }
      throw error;
    }
    open.remove(write.key);
    repeatWrite = () => finish(first);
    return finish(first, signal);
  }

  const promise = run();
  settlers.set(promise, () => promise.catch((error) => (repeatWrite && !fellShort(error) ? repeatWrite() : Promise.reject(error))));
  return promise;
}

/** Rejects at the first write that has no result in time. @param {OpenWrite[]} writes @param {number} limit in milliseconds */
export async function settleInOrder(writes, limit) {
  const deadline = performance.now() + limit;
  for (const write of writes) if (performance.now() < write.repeatUntil) await write.settle(deadline);
}

/**
 * Follows a delete that has ended with the result `first`. It settles the writes that the delete
 * covers, and calls `again`. Both outlast the signal, because settling may apply a grant.
 * @template T
 * @param {OpenWrite[]} covered @param {T} first @param {(first: T) => Promise<T>} again @param {AbortSignal} [signal]
 * @returns {Promise<T>}
 */
export async function deleteAgain(covered, first, again, signal) {
  if (!covered.length) return first;
  async function run() {
    const settled = settleInOrder(covered, settleTimeout);
    await Promise.allSettled([settled]); // a repetition without a result may have been applied too
    const second = again(first);
    await second.catch(continueIfCovered(covered));
    await settled;
    const result = await second;
    const error = incomplete.get(first);
    if (error) throw Object.assign(error, { result });
    return result;
  }
  /** @param {unknown} cause */
  const explain = (cause) => (fellShort(cause) ? cause : unsettled("because an earlier write of this client may revert this delete, which was applied; repeat it", cause));
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal?.reason);
    signal?.addEventListener("abort", abort);
    if (signal?.aborted) abort();
    run()
      .then(resolve, (cause) => reject(explain(cause)))
      .finally(() => signal?.removeEventListener("abort", abort));
  });
}

/**
 * @template T
 * @param {Write<T>} write @param {ReturnType<typeof openWrites>} open
 * @param {{ repeatUntil: number, deadline: number }} limits @param {unknown} last
 * @returns {Promise<T>}
 */
async function repeat(write, open, limits, last) {
  const deadline = Math.min(limits.deadline, limits.repeatUntil);
  if (performance.now() >= limits.repeatUntil) throw unsettled("and it is too old to repeat, because the cluster may forget its key", last);
  for (let round = 0; performance.now() < deadline; round++) {
    try {
      const result = await write.send({ timeout: Math.min(firstRoundTimeout * 2 ** round, deadline - performance.now()) });
      open.remove(write.key);
      return result;
    } catch (error) {
      if (refusedByLog(error)) {
        open.remove(write.key);
        throw error;
      }
      last = error;
    }
    const pause = Math.max(Math.min(100 * 2 ** round, 5000), Object(last).retryAfter ?? 0);
    if (!(transient(last) || lacksVerdict(last)) || performance.now() + pause >= deadline) break;
    await sleep(pause);
  }
  throw unsettled("because its repetition failed", last);
}

/** @template T @param {Promise<T>} write @returns {Promise<T>} */
export async function settle(write) {
  const settler = settlers.get(write);
  if (settler) return settler();
  Promise.resolve(write).catch(() => {}); // an unhandled rejection would end the process
  const error = invalid("settle() takes the very promise that touch, delete, commit, deleteObject or writeSchema returned, not one derived from it.");
  error.unknownOutcome = true; // it may stand for a write
  throw error;
}
