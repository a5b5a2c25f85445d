// The choice of a member for each request.
//
// Requests take turns among the members. One that fails gets none until the delay that it requested
// has passed and it has answered a probe, or all others have failed too. Probes run in the
// background, so that no request has to wait for a member that still hangs.
/** @typedef {{ url: string, state: number, retryAt: number, nextProbe: number, probe?: Promise<number> }} Member */

// The conditions of a member, by preference.
const healthy = 0;
const failed = 1;
const delayed = 2; // has requested a delay that has not passed
const silent = 3; // has not answered, so that asking it may take the whole deadline

/** @param {Member} member */
const condition = (member) => Math.max(member.state, performance.now() < member.retryAt ? delayed : healthy);

const probeInterval = 1000; // milliseconds; also the timeout of a probe

/** @param {string[]} urls @param {typeof globalThis.fetch} fetch */
export function cluster(urls, fetch) {
  /** @type {Member[]} */
  const all = urls.map((url) => ({ url: url.replace(/\/+$/, ""), state: healthy, retryAt: 0, nextProbe: 0 }));
  let turn = Math.floor(Math.random() * all.length); // programs that make one call must not all use the first member

  /** @param {Member} member @returns {Promise<number>} */
  async function measure(member) {
    const began = performance.now();
    try {
      // A member that is cut off from the leader stays ready for a while, but cannot serve consistent reads.
      const response = await fetch(`${member.url}/readyz?consistent`, { redirect: "manual", signal: AbortSignal.timeout(probeInterval) });
      await response.text();
      return response.status < 500 ? performance.now() - began : Infinity;
    } catch {
      return Infinity;
    }
  }

  /** Resolves to the latency of a member, or Infinity if it does not serve. Requests share a probe. @param {Member} member */
  const probe = (member) => (member.probe ??= measure(member).finally(() => delete member.probe));

  /** @param {Member} member */
  function probeIfDue(member) {
    if (member.state === healthy || performance.now() < Math.max(member.nextProbe, member.retryAt)) return;
    member.nextProbe = performance.now() + probeInterval;
    probe(member).then((latency) => {
      if (latency < Infinity) member.state = healthy;
    });
  }

  /** Returns the next of the allowed members in the best condition. @param {Member[]} allowed @returns {Member | undefined} */
  function choose(allowed) {
    if (all.length > 1) all.forEach(probeIfDue);
    const best = Math.min(...allowed.map(condition));
    const candidates = allowed.filter((member) => condition(member) <= best);
    return candidates.length ? candidates[turn++ % candidates.length] : undefined;
  }

  /**
   * Returns the state of one call, which proceeds in rounds and pauses only between them. A round asks
   * each member at most once, and none before the delay that it requested of this call. A delay requested
   * of another call only lowers a member's priority, because it may depend on the size of that request.
   */
  function failover() {
    /** @type {Set<Member>} */
    const asked = new Set();
    /** @type {Map<Member, number>} */
    const retryAt = new Map();

    /** @param {Member} member */
    function delay(member) {
      const now = performance.now();
      const own = retryAt.get(member);
      if (own !== undefined) return own - now;
      // A short wait for a member that answers is better than one that probably hangs.
      return member.state === silent && Math.min(...retryAt.values()) - now < probeInterval ? probeInterval : 0;
    }

    return {
      /** Returns the next member of this round, if one is left. */
      next: () => choose(all.filter((member) => !asked.has(member) && delay(member) <= 0)),
      /** @param {Member} member @param {number} [retryAfter] */
      failed(member, retryAfter) {
        asked.add(member);
        if (retryAfter) retryAt.set(member, performance.now() + retryAfter);
        else retryAt.delete(member);
      },
      /** Returns the time until a member may be asked again. */
      endRound() {
        asked.clear();
        return Math.min(...all.map(delay));
      },
    };
  }

  return {
    size: all.length,
    failover,

    /** @param {Member} member */
    succeed(member) {
      member.state = healthy;
    },

    /** @param {Member} member @param {{ code: string, retryAfter?: number }} error */
    fail(member, { code, retryAfter = 0 }) {
      if (member.state === healthy) member.nextProbe = performance.now() + probeInterval;
      member.state = code === "DEADLINE_EXCEEDED" ? silent : failed;
      if (member.state === failed) member.retryAt = performance.now() + retryAfter;
    },

    /**
     * Records that a caller gave up before any response. That may be the only sign of a hung member,
     * but is usually harmless, so the probe is not postponed.
     * @param {Member} member
     */
    suspect(member) {
      member.state = silent;
    },

    /**
     * Tells a member that hangs from a request that is slow: it does not answer a probe within
     * `limit` ms, while another answers in half of that.
     * @param {Member} member @param {number} limit
     */
    async hangs(member, limit) {
      /** @type {(member: Member, limit: number) => Promise<void>} */
      const answers = (member, limit) =>
        new Promise((resolve, reject) => {
          const timer = setTimeout(reject, limit);
          probe(member).then((latency) => {
            clearTimeout(timer);
            (latency < limit ? resolve : reject)();
          });
        });
      /** @param {Promise<unknown>} promise */
      const resolves = (promise) => promise.then(() => true, () => false);
      if (await resolves(answers(member, limit))) return false;
      return resolves(Promise.any(all.filter((other) => other !== member).map((other) => answers(other, limit / 2))));
    },
  };
}
