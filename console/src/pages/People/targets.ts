import type { UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { plural } from '../../lib/format'
import type { Item } from '../../lib/items'
import { texts } from '../../lib/texts'

const t = texts.company.bulk

export type What = 'activate' | 'deactivate' | 'group' | 'service'

/** Targets are the selected users whom an action changes, and sentences about the others. */
export type Targets = { items: readonly Item[]; leftOut: string[] }

export const isDeactivated = (u: UserJson): boolean => u.state === 'USER_STATE_DEACTIVATED'

/** targets leaves out users who already have the wanted state, and the caller, whose deactivation would fail the rest of the run. */
export function targets(what: What, selection: { rows: readonly UserJson[]; items: readonly Item[] }, caller: string | undefined): Targets {
  if (what !== 'activate' && what !== 'deactivate') return { items: selection.items, leftOut: [] }
  const deactivating = what === 'deactivate'
  const unchanged = new Set(selection.rows.filter((u) => isDeactivated(u) === deactivating).map((u) => u.id))
  const changed = selection.items.filter((i) => !unchanged.has(i.id))
  const items = changed.filter((i) => i.id !== caller)
  const leftOut: string[] = []
  if (items.length < changed.length) leftOut.push(t.notYourself)
  if (unchanged.size > 0) leftOut.push(t.already[what](plural(unchanged.size, 'user')))
  return { items, leftOut }
}
