// Requests over fetch, with deadlines, retries and failover.
/** @typedef {{ path: string, body: object, headers?: Record<string, string>, signal?: AbortSignal, minPatience?: number }} Call */

const codes = `OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED RESOURCE_EXHAUSTED
  FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED`.split(/\s+/);

export class PembaError extends Error {
  name = "PembaError";
  /** @param {string} code @param {string} message @param {{ reason?: string, retryAfter?: number, cause?: unknown }} details */
  constructor(code, message, details = {}) {
    super(message, details);
    this.code = code;
    this.reason = details.reason;
    this.retryAfter = details.retryAfter;
  }
}

/** @param {string} message */
export const invalid = (message) => new PembaError("INVALID_ARGUMENT", message);

/** @param {{ code: number, message: string, details?: object[] }} status */
export function statusError({ code, message, details = [] }) {
  const info = Object.assign({}, ...details);
  const reason = info.metadata?.guard_resource ? "GUARD_FAILED" : info.reason;
  return new PembaError(codes[code] ?? "UNKNOWN", message, { reason, retryAfter: info.retryDelay && parseFloat(info.retryDelay) * 1000 });
}

/** @param {Response} response */
async function responseError(response) {
  const body = await response.json().catch(() => undefined);
  const status = body?.error ?? body;
  if (codes[status?.code]) return statusError(status);
  const code = [429, 502, 503, 504].includes(response.status) ? "UNAVAILABLE" : "UNKNOWN"; // from a proxy
  return new PembaError(code, `${response.url} returned HTTP ${response.status}.`);
}

/** @param {unknown} error @returns {error is PembaError} */
export const transient = (error) =>
  error instanceof PembaError && (["UNAVAILABLE", "DEADLINE_EXCEEDED"].includes(error.code) || error.retryAfter !== undefined);

/** Ends early on abort. @type {(ms: number, signal?: AbortSignal) => Promise<void>} */
export const sleep = (ms, signal) =>
  new Promise((resolve) => {
    const timer = setTimeout(done, ms);
    signal?.addEventListener("abort", done);
    function done() {
      clearTimeout(timer);
      signal?.removeEventListener("abort", done);
      resolve();
    }
  });

/** @type {<T>(items: AsyncIterable<T>) => Promise<T[]>} */
export async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

/** @param {string[]} urls @param {string | undefined} key @param {number} timeout */
export function transport(urls, key, timeout) {
  let current = 0;

  /**
   * Yields the JSON lines of one response. It fails if the server is silent for `patience` ms.
   * @param {Call} call @param {number} patience @returns {AsyncGenerator<any, void>}
   */
  async function* attempt({ path, body, headers, signal }, patience) {
    signal?.throwIfAborted();
    const member = current;
    const url = urls[member].replace(/\/+$/, "") + path;
    const request = {
      method: "POST",
      headers: new Headers({ "content-type": "application/json", ...(key && { authorization: `Bearer ${key}` }), ...headers }),
      body: JSON.stringify(body),
    };
    const controller = new AbortController();
    const abort = () => controller.abort();
    /** @type {<T>(step: Promise<T>) => Promise<T>} */
    const timed = (step) => {
      const timer = setTimeout(abort, patience);
      return step.finally(() => clearTimeout(timer));
    };
    signal?.addEventListener("abort", abort);
    try {
      const response = await timed(fetch(url, { ...request, redirect: "manual", signal: controller.signal }));
      if (!response.ok || !response.body) throw await timed(responseError(response));
      const reader = response.body.getReader();
      const decoder = new TextDecoder();
      for (let rest = ""; ; ) {
        const { done, value } = await timed(reader.read());
        const lines = (rest + decoder.decode(value, { stream: !done })).split("\n");
        if (!done) rest = lines.pop() ?? "";
        for (const line of lines.filter(Boolean)) {
          const message = JSON.parse(line);
          if (message.error) throw statusError(message.error); // a stream can fail after status 200
          yield message.result ?? message;
          signal?.throwIfAborted();
        }
        if (done) return;
      }
    } catch (cause) {
      signal?.throwIfAborted();
      if (cause instanceof PembaError && !transient(cause)) throw cause;
      if (current === member) current = (member + 1) % urls.length;
      if (cause instanceof PembaError) throw cause;
      if (controller.signal.aborted) throw new PembaError("DEADLINE_EXCEEDED", `${url} did not respond in time.`);
      throw new PembaError("UNAVAILABLE", `${url} failed: ${Object(cause).cause ?? cause}`, { cause });
    } finally {
      signal?.removeEventListener("abort", abort);
      abort();
    }
  }

  /** Repeats a call, which must be idempotent. @type {<T>(call: Call, read: (lines: AsyncGenerator<any, void>) => Promise<T>) => Promise<T>} */
  return async function send(call, read) {
    const deadline = performance.now() + timeout;
    let patience = urls.length > 1 ? Math.min(2000, timeout / urls.length) : timeout;
    for (let tries = 1; ; tries++) {
      try {
        return await read(attempt(call, Math.max(call.minPatience ?? 1, Math.min(patience, deadline - performance.now()))));
      } catch (error) {
        if (!transient(error)) throw error;
        if (error.code === "DEADLINE_EXCEEDED") patience *= 2; // the request may be slow on every member
        const backoff = tries % urls.length ? 0 : Math.min(25 * 2 ** tries, 1000) * (0.5 + Math.random() / 2);
        const pause = Math.max(backoff, error.retryAfter ?? 0);
        if (performance.now() + pause >= deadline) throw error;
        await sleep(pause, call.signal);
      }
    }
  };
}
