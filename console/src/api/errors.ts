/** Code is the name of a gRPC code, as the server's answers number them. */
const codes = [
  'OK', 'CANCELLED', 'UNKNOWN', 'INVALID_ARGUMENT', 'DEADLINE_EXCEEDED', 'NOT_FOUND', 'ALREADY_EXISTS', 'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED', 'FAILED_PRECONDITION', 'ABORTED', 'OUT_OF_RANGE', 'UNIMPLEMENTED', 'INTERNAL', 'UNAVAILABLE', 'DATA_LOSS', 'UNAUTHENTICATED',
] as const
export type Code = (typeof codes)[number]

/** Status is a refusal as the gateway writes it. OpenFGA's API has a name as its code, which becomes the reason. */
export type Status = { code?: number | string; message?: string; details?: Detail[] }
type Detail = { '@type'?: string; reason?: string; metadata?: Record<string, string>; retryDelay?: string; fieldViolations?: Violation[] }
export type Violation = { field?: string; description?: string }

const byHttpStatus: Record<number, Code> = { 400: 'INVALID_ARGUMENT', 401: 'UNAUTHENTICATED', 403: 'PERMISSION_DENIED', 404: 'NOT_FOUND' }

/** ApiError is a call that was refused or got no answer. */
export class ApiError extends Error {
  readonly code: Code
  /** reason and metadata of the ErrorInfo, if there is one. */
  readonly reason: string
  readonly metadata: Record<string, string>
  /** violations name the fields of the request that are wrong. */
  readonly violations: Violation[]
  /** retryAfter is in seconds; undefined: trying again may not help. */
  readonly retryAfter: number | undefined

  constructor(status: Status, readonly requestId: string, readonly httpStatus: number) {
    super(status.message || 'The server returned an error without details.')
    this.name = 'ApiError'
    const name = typeof status.code === 'string' ? status.code : ''
    this.code = (name ? codes.find((c) => c === name.toUpperCase()) ?? byHttpStatus[httpStatus] : codes[Number(status.code)]) ?? 'UNKNOWN'
    const find = (type: string) => status.details?.find((d) => d['@type']?.endsWith(type))
    this.reason = find('google.rpc.ErrorInfo')?.reason ?? name
    this.metadata = find('google.rpc.ErrorInfo')?.metadata ?? {}
    this.violations = find('google.rpc.BadRequest')?.fieldViolations ?? []
    const delay = find('google.rpc.RetryInfo')?.retryDelay
    this.retryAfter = delay === undefined ? undefined : Number.parseFloat(delay)
  }
}

/** offline is the error of a call that did not reach the server. */
export const offline = (): ApiError => new ApiError({ code: 14, message: 'The server cannot be reached.' }, '', 0)

/** ownError is a refusal that the page has found before the server could. */
export const ownError = (reason: string, message: string): ApiError =>
  new ApiError({ code: 'aborted', message, details: [{ '@type': 'google.rpc.ErrorInfo', reason }] }, '', 409)

export const isApiError = (e: unknown, code?: Code): e is ApiError => e instanceof ApiError && (code === undefined || e.code === code)

/** isConflict tells whether somebody else changed meanwhile what the call relied on. */
export const isConflict = (e: unknown): boolean =>
  isApiError(e, 'ABORTED') || (isApiError(e, 'FAILED_PRECONDITION') && (e.reason.includes('PRECONDITION') || e.message.includes('version')))

/** isRefused tells whether a permission is missing. */
export const isRefused = (e: unknown): boolean => isApiError(e, 'PERMISSION_DENIED')

/** takesAway tells whether an error means that what was shown must not be shown any more: it is refused by now, or gone. */
export const takesAway = (e: unknown): boolean => isRefused(e) || isApiError(e, 'NOT_FOUND')

const declining: readonly Code[] = ['INVALID_ARGUMENT', 'NOT_FOUND', 'ALREADY_EXISTS', 'PERMISSION_DENIED', 'FAILED_PRECONDITION', 'OUT_OF_RANGE', 'UNAUTHENTICATED']

/** isDeclined tells whether the server worked as intended and declined the request, for a reason that its message gives. */
export const isDeclined = (e: unknown): boolean => isApiError(e) && (declining.includes(e.code) || e.reason === 'CONFLICT' || e.reason === 'LOCKED')

/** isUncertain tells whether a write that has failed with an error may have been applied. A TypeError is a response that broke off. */
export const isUncertain = (e: unknown): boolean => e instanceof TypeError || isApiError(e, 'UNAVAILABLE') || (isApiError(e) && e.httpStatus >= 500)

/** writtenBefore is the number of relationships that a call has written before it failed. */
export const writtenBefore = (e: unknown): number =>
  isApiError(e) ? Number(e.metadata['relationships_deleted_count'] ?? e.metadata['relationships_imported_count'] ?? 0) : 0

/** isIncomplete tells whether a change has done a part of its job. That is no refusal. */
export const isIncomplete = (e: unknown): e is ApiError => isApiError(e) && (writtenBefore(e) > 0 || ['INCOMPLETE', 'NOT_COMPARED'].includes(e.reason))
