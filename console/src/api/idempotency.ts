// Each write has an idempotency key, which only its retries share. So no page needs to know of keys.
import { isApiError } from './errors'

/** writePaths are the writes of the workbench. Its reads are POSTs too. */
const writePaths = [
  /^\/v1\/relationships\/write$/,
  /^\/pemba\/v1\/(transactions\/.+|objects\/delete|stores\/(write|delete)-tuples)$/,
  /^\/pemba\/console\/v1\/(schema\/write|assertions\/(save|delete))$/,
  /^\/stores(\/[^/]+(\/write|\/authorization-models)?)?$/,
]

/** portalOthers are the portal's POSTs that only read, or that have no signed-in caller, to whom a key would belong. */
const portalOthers = /^\/portal\/v1\/(session|links|first-run)(\/|$)|[/:](preview(-\w+)?|read)$/

export function isWrite(method: string, path: string, body: unknown): boolean {
  const dryRun = typeof body === 'object' && body !== null && 'dryRun' in body && body.dryRun === true
  if (method === 'GET' || dryRun) return false
  if (path.startsWith('/portal/')) return !portalOthers.test(path)
  return writePaths.some((pattern) => pattern.test(path))
}

/**
 * newKey has the prefix of automatic keys, the only ones that a delete with a digest accepts. Unlike randomUUID,
 * getRandomValues also exists over plain HTTP.
 */
const newKey = (): string => 'pemba-auto:' + crypto.getRandomValues(new BigUint64Array(2)).join('-')

/**
 * unsettled is the last write, if its outcome is unknown. Any other write ends it: after a grant, a revocation and the
 * same grant, the server would otherwise skip the third as a retry of the first.
 */
let unsettled: { request: string; key: string } | undefined

/** endRetries makes the next write a new one, even if it equals one whose outcome is unknown. */
export function endRetries(): void {
  unsettled = undefined
}

/** settles tells whether an error is the server's verdict on a write. Its key would only get the same verdict again. */
function settles(e: unknown): boolean {
  if (!isApiError(e) || e.retryAfter !== undefined) return false
  const unjudged = [401, 408, 429, 499] // these say nothing about an earlier attempt
  return e.httpStatus >= 400 && e.httpStatus < 500 && !unjudged.includes(e.httpStatus)
}

const running = new Map<string, Promise<unknown>>()

/**
 * writeOnce makes an attempt with the key of a write, which request identifies. An equal write that is still running
 * shares its answer instead, because the server sends a link or a secret only once.
 */
export function writeOnce<T>(request: string, attempt: (key: string) => Promise<T>): Promise<T> {
  const first = running.get(request)
  if (first) return first as Promise<T>
  const key = unsettled?.request === request ? unsettled.key : newKey()
  endRetries()
  const answer = attempt(key)
    .catch((e: unknown) => {
      if (!settles(e)) unsettled = { request, key }
      throw e
    })
    .finally(() => running.delete(request))
  running.set(request, answer)
  return answer
}
