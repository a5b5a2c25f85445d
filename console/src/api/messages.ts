// The server words its errors for programs and for the command line. Pages say the same in their own terms.
import { sentence } from '../lib/sentence'
import { texts } from '../lib/texts'
import { isApiError } from './errors'

const t = texts.common.errors
const option = /(?<![^\s(`])--[a-z]|\bPemba-[A-Z]|header pemba-/

/** withoutOptions ends a message before its first clause that names a flag or a header. */
export function withoutOptions(message: string): string {
  const said = message.replace(/ \(before that, .*/s, '').replace(/ \([^()]*\)/g, (aside) => (option.test(aside) ? '' : aside))
  const clauses = said.split(/(?=[.;:] |, (?:or|and|so) )/)
  const end = clauses.findIndex((clause) => option.test(clause))
  return end === 0 ? t.seeDetails : sentence(end < 0 ? said : clauses.slice(0, end).join(''))
}

/** causeOf is the most specific name that an error has for what happened. */
export const causeOf = (e: unknown): string => (isApiError(e) ? (e.reason === 'INCOMPLETE' && e.metadata['cause']) || e.reason : '')

export function messageOf(e: unknown): string {
  const { subject, permission = '', resource = '', stores = '' } = isApiError(e) ? e.metadata : {}
  const access = subject ? t.access(subject, permission, resource) : t.hiddenAccess
  const worded: Record<string, string> = {
    WOULD_GRANT: t.wouldGrant(access),
    NOT_COMPARED: t.notCompared,
    NO_SAFE_ORDER: t.noSafeOrder,
    lifted_ban: t.liftedBan(access),
    kept_grant: t.keptGrant(access),
    undeclared_ban: t.undeclaredBan(access),
    other_stores: t.otherStores(stores),
  }
  return worded[causeOf(e)] ?? withoutOptions(e instanceof Error ? e.message : String(e))
}
