// Which column of a file is what of a person. The server reads the file and says what it
// takes each column for; what was chosen before in this browser counts more.
import type { UserFileColumnJson } from '../../api/gen/pemba/portal/v1/people_pb'

export const targets = ['email', 'given_name', 'surname', 'job_title', 'manager_email', 'active', 'inactive', 'groups', 'services', 'id'] as const
export type Target = (typeof targets)[number]

/** repeatable tells whether several columns may hold a target. The server combines them. */
export const repeatable = (target: string | null): boolean => ['active', 'inactive', 'groups', 'services'].includes(target ?? '')

export const isStatus = (target: string | undefined): target is 'active' | 'inactive' => target === 'active' || target === 'inactive'

/**
 * Mapping is which column of the file is which of a person; what is not in it is left out.
 * 'detected' is a status column that the user has not chosen. The server takes a mapped status
 * as permission to reactivate users, so the page never preselects 'active' or 'inactive'.
 */
export type Mapping = Readonly<Record<string, Target | 'detected'>>

/** guess preselects the columns of a file, each target once unless it is repeatable. What the server takes for a status is never overridden. */
export function guess(columns: readonly UserFileColumnJson[], remembered: Mapping): Mapping {
  const taken = new Set<string>()
  const found: Record<string, Mapping[string]> = {}
  for (const { name = '', holds, guessedStatus } of columns) {
    const target = remembered[name] ?? targets.find((t) => t === holds)
    if (isStatus(holds) || isStatus(target) || (guessedStatus && !target)) {
      found[name] = 'detected'
    } else if (target && (!taken.has(target) || repeatable(target))) {
      taken.add(target)
      found[name] = target
    }
  }
  return found
}

/** mapped is what the server is told: each column of the file but the detected ones, "" for those that are left out. */
export const mapped = (columns: readonly UserFileColumnJson[], mapping: Mapping): Record<string, string> =>
  Object.fromEntries(columns.filter(({ name = '' }) => mapping[name] !== 'detected').map(({ name = '' }) => [name, mapping[name] ?? '']))

/** guessed returns the detected columns that were the status of an earlier import. The server may not recognize them itself. */
export const guessed = (mapping: Mapping, remembered: Mapping): Record<string, string> =>
  Object.fromEntries(Object.entries(remembered).filter(([name, target]) => mapping[name] === 'detected' && isStatus(target)))
