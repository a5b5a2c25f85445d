// Which members are slow.
import type { MemberJson } from '../../api/gen/pemba/v1/cluster_pb'
import { seconds } from '../../lib/format'

export const measures = ['checkP50', 'checkP99', 'logWrite', 'roundTrip'] as const
export type Measure = (typeof measures)[number]

/** harmless is the time in seconds below which nobody is called slow, however fast the others are. */
const harmless: Record<Measure, number> = { checkP50: 0.005, checkP99: 0.02, logWrite: 0.01, roundTrip: 0.05 }

/** measured leaves out the round trip of the node that answers: it does not cross the network. */
export const measured = (m: MemberJson | undefined, what: Measure, self: string | undefined): number | undefined =>
  (what === 'roundTrip' && m?.id === self ? undefined : seconds(m?.[what]))

type Status = { members?: MemberJson[]; node?: string }
export type Slowness = { what: Measure; took: number; usual: number }

/** slowness lists where a member takes more than twice the median of the others, the worst first. */
export function slowness(m: MemberJson, { members = [], node }: Status): Slowness[] {
  return measures.flatMap((what) => {
    const took = measured(m, what, node) ?? 0
    const others = members.flatMap((o) => (o === m ? [] : (measured(o, what, node) ?? []))).sort((a, b) => a - b)
    const usual = others[Math.floor((others.length - 1) / 2)]
    return usual && took > Math.max(2 * usual, harmless[what]) ? [{ what, took, usual }] : []
  }).sort((a, b) => b.took / b.usual - a.took / a.usual)
}

/** worstFirst orders members: unreachable, unhealthy, slow, then the rest by name, so that noise moves no row. */
export function worstFirst(s: Status): MemberJson[] {
  const factor = (m: MemberJson) => Math.max(0, ...slowness(m, s).map((x) => x.took / x.usual))
  const trouble = (m: MemberJson) => Number(!m.reachable) + Number(!m.healthy)
  return (s.members ?? []).toSorted((a, b) => trouble(b) - trouble(a) || factor(b) - factor(a) || (a.name ?? '').localeCompare(b.name ?? ''))
}
