// The one file that fetches. Every other file calls get, post and so on of it,
// through the hooks beside it.
import { ApiError, offline, type Status } from './errors'
import { learn, portalToken } from './freshness'
import { isWrite, writeOnce } from './idempotency'
import { forever, hasLeft } from './owner'
import { reportsUse } from './presence'
import { sessionEnded } from './session'

export type Options = { signal?: AbortSignal; headers?: Record<string, string> }
type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
export type Query = Record<string, string | number | boolean | undefined>

/** query makes the part of an address after the "?"; what is empty is left out. */
export function query(values: Query): string {
  const parts = new URLSearchParams()
  for (const [name, value] of Object.entries(values)) {
    if (value !== undefined && value !== '' && value !== false) parts.set(name, String(value))
  }
  const text = parts.toString()
  return text ? '?' + text : ''
}

/** encodedIds makes the id prefix of a filter match encoded ids too. The server confirms it in its answer. */
const encodedIds = 'Pemba-Encoded-Ids'

/** filterFields lead from a request to the filters that select its relationships. */
const filterFields = ['relationshipFilter', 'optionalRelationshipFilter', 'optionalRelationshipFilters', 'filter', 'selection', 'undo', 'write', 'deletes', 'delete']

/** hasIdPrefix tells whether a request selects by an id prefix. The ids of a store are not encoded. */
function hasIdPrefix(value: unknown): boolean {
  if (Array.isArray(value)) return value.some(hasIdPrefix)
  if (typeof value !== 'object' || value === null) return false
  const fields = value as Record<string, unknown>
  if (fields['storeId']) return false
  return Boolean(fields['optionalResourceIdPrefix']) || filterFields.some((name) => hasIdPrefix(fields[name]))
}

/** exchange sends a request, a write with its idempotency key. It includes reading, because a response can also be lost halfway. */
function exchange<T>(method: Method, path: string, body: unknown, o: Options, read: (answer: Response) => Promise<T>): Promise<T> {
  if (!isWrite(method, path, body)) return request(method, path, body, o).then(read)
  return writeOnce(JSON.stringify([method, path, body, o.headers]), (key) => {
    const headers = { ...o.headers, 'Idempotency-Key': key }
    return request(method, path, body, { ...o, headers }).then(read)
  })
}

/** send is for callers that need the headers of an answer, or get no body. */
export const send = (method: Method, path: string, body: unknown, o: Options): Promise<Response> =>
  exchange(method, path, body, o, (answer) => Promise.resolve(answer))

async function request(method: Method, path: string, body: unknown, o: Options): Promise<Response> {
  if (hasLeft()) await forever() // the cookie may be the next user's
  const headers: Record<string, string> = { ...o.headers }
  if (body !== undefined) headers['Content-Type'] = 'application/json'
  if (!reportsUse()) headers['Pemba-Passive'] = 'true'
  const token = portalToken()
  if (token && path.startsWith('/portal/')) headers['Pemba-At-Least'] = token
  if (path.startsWith('/stores/')) headers.Prefer = 'pemba-acknowledged' // no read waits for a write in progress
  const prefixed = hasIdPrefix(body)
  if (prefixed) headers[encodedIds] = 'true'
  const init: RequestInit = { method, headers, credentials: 'same-origin' }
  if (body !== undefined) init.body = typeof body === 'string' ? body : JSON.stringify(body)
  if (o.signal) init.signal = o.signal
  let answer: Response
  try {
    answer = await fetch(path, init)
  } catch (e) {
    if (o.signal?.aborted) throw e
    throw offline()
  }
  if (!answer.ok) throw await refusal(answer)
  if (prefixed && !answer.headers.has(encodedIds)) {
    void answer.body?.cancel().catch(() => undefined)
    const message = `The id prefix was applied to plain ids only, not to encoded ids (=_…). Let proxies pass the header ${encodedIds}, and try again.`
    throw new ApiError({ code: 12, message }, answer.headers.get('X-Request-Id') ?? '', answer.status)
  }
  return answer
}

async function refusal(answer: Response): Promise<ApiError> {
  let status: Status = { code: 2, message: `${answer.status} ${answer.statusText}` }
  try {
    const body = (await answer.json()) as Status & { error?: Status }
    status = body.error ?? body // a stream that did not begin is refused as it would end
  } catch {
    // not from the API: a proxy between
  }
  const e = new ApiError(status, answer.headers.get('X-Request-Id') ?? '', answer.status)
  if (e.code === 'UNAUTHENTICATED') sessionEnded()
  return e
}

async function call<T>(method: Method, path: string, body: unknown, o: Options): Promise<T> {
  const value = await exchange(method, path, body, o, (answer) => answer.json() as Promise<T>)
  learn(value)
  return value
}

export const get = <T>(path: string, o: Options = {}): Promise<T> => call<T>('GET', path, undefined, o)
export const post = <T>(path: string, body: unknown, o: Options = {}): Promise<T> => call<T>('POST', path, body, o)
export const put = <T>(path: string, body: unknown, o: Options = {}): Promise<T> => call<T>('PUT', path, body, o)
export const patch = <T>(path: string, body: unknown, o: Options = {}): Promise<T> => call<T>('PATCH', path, body, o)
export const del = <T>(path: string, o: Options = {}): Promise<T> => call<T>('DELETE', path, undefined, o)

/** probe is a get that is expected to fail without a session. It then returns undefined, and reports no ended session. */
export async function probe<T>(path: string): Promise<T | undefined> {
  const answer = await fetch(path, { headers: { 'Pemba-Passive': 'true' }, credentials: 'same-origin' })
  const body = await answer.text()
  return answer.ok ? (JSON.parse(body) as T) : undefined
}

/** postLines sends a stream of messages, one a line, and waits for the answer. */
export const postLines = <T>(path: string, messages: unknown[], o: Options = {}): Promise<T> =>
  call<T>('POST', path, messages.map((m) => JSON.stringify(m)).join('\n'), o)

type Line<T> = { result?: T; error?: Status }

/**
 * stream yields the messages of a streaming call: one {"result": …} or
 * {"error": …} a line. Leaving the loop, or the signal, ends the call.
 */
export async function* stream<T>(method: 'GET' | 'POST', path: string, body: unknown, o: Options & { onHeaders?: (h: Headers) => void } = {}): AsyncGenerator<T> {
  const answer = await request(method, path, body, o) // the one stream that writes, Undo, is bound by its digest instead of a key
  o.onHeaders?.(answer.headers)
  const id = answer.headers.get('X-Request-Id') ?? ''
  if (!answer.body) return
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  try {
    for (;;) {
      const { done, value } = await reader.read()
      const lines = (rest + (value ?? '')).split('\n')
      rest = done ? '' : (lines.pop() ?? '')
      for (const line of lines) {
        if (line.trim() === '') continue
        const message = JSON.parse(line) as Line<T>
        if (message.error) throw new ApiError(message.error, id, answer.status)
        if (message.result !== undefined) yield message.result
      }
      if (done) return
    }
  } catch (e) {
    if (e instanceof TypeError && !o.signal?.aborted) throw offline() // the connection broke
    throw e
  } finally {
    await reader.cancel().catch(() => undefined)
  }
}
