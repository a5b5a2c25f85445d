import { plural } from '../../lib/format'
import type { EffectJson } from '../gen/pemba/portal/v1/common_pb'

/** NamedEffect has the names of its users, if the caller knows them. */
export type NamedEffect = EffectJson & { names?: string }

/** addUp merges the like effects of several calls about different users, and puts lost access first. */
export function addUp(effects: readonly NamedEffect[]): EffectJson[] {
  const merged = new Map<string | number, NamedEffect>()
  for (const [i, e] of effects.entries()) {
    const key = e.predicate ? `${e.resource} ${e.predicate}` : i
    const earlier = merged.get(key)
    const users = (earlier?.users ?? 0) + (e.users ?? 0)
    const names = earlier?.names ? `${earlier.names}, ${e.names}` : ''
    const who = plural(users, 'user') + (names && ` (${names})`)
    merged.set(key, earlier ? { ...e, users, names, sentence: `${who} ${e.predicate}` } : e)
  }
  return [...merged.values()].sort((a, b) => Number(b.kind === 'access_lost') - Number(a.kind === 'access_lost'))
}
