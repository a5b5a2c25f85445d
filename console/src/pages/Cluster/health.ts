import type { MemberJson, StatusResponseJson } from '../../api/gen/pemba/v1/cluster_pb'
import { seconds, span } from '../../lib/format'
import { texts } from '../../lib/texts'
import { slowness, worstFirst } from './speed'

const t = texts.operations.cluster
const clocksMayDiffer = 0.5 // seconds

/** Verdict is the state in one sentence, which stays as it is while the state does; since is when the leader started, advice is what to do. */
export type Verdict = { level: 'good' | 'warning' | 'bad'; sentence: string; since?: string; advice?: string }

/** nameOf is what people call a member: with its address where two have the same name. */
export function nameOf(m: MemberJson | undefined, all: MemberJson[] = []): string {
  if (!m?.name) return m?.id ?? ''
  return all.filter((x) => x.name === m.name).length > 1 ? `${m.name} (${m.address})` : m.name
}

/** judge puts the state of a cluster into one sentence. */
export function judge(s: StatusResponseJson): Verdict {
  const members = s.members ?? []
  const advice = s.leader ? {} : { advice: t.withoutLeader }
  if (s.notServing) return { level: 'bad', sentence: t.notServing(s.notServing), ...advice }
  if (!s.leader) return { level: 'bad', sentence: t.noLeader, ...advice }
  const leader = members.find((m) => m.id === s.leader)
  const since = leader?.since ? { since: leader.since } : {}
  const voters = members.filter((m) => m.voter).length
  const rest = `${t.leader(nameOf(leader, members) || s.leader)} ${t.canLose(s.failureTolerance ?? 0, voters)}`
  const bad = outages(s)
  const problems = [...bad, ...faults(s)]
  if (problems.length === 0) return { level: 'good', sentence: `${t.healthy} ${rest}`, ...since }
  return { level: bad.length > 0 ? 'bad' : 'warning', sentence: `${problems.join(' ')} ${rest}`, ...since }
}

/** outages make requests fail although there is a leader. */
function outages(s: StatusResponseJson): string[] {
  const found: string[] = []
  if (s.staleCopies?.length) found.push(t.staleCopies)
  if (s.suspensions?.length) found.push(t.suspended)
  if (s.members?.length === 1 && s.members[0]?.draining) found.push(t.onlyDrained)
  return found
}

/** faults need attention, and also fail `pemba cluster status --exit-status`. */
function faults(s: StatusResponseJson): string[] {
  const members = s.members ?? []
  const naming = (say: (names: string[]) => string, has: (m: MemberJson) => unknown) => {
    const names = members.filter(has).map((m) => nameOf(m, members))
    return names.length > 0 ? [say(names)] : []
  }
  return [
    ...naming(t.sick, (m) => !m.healthy),
    ...naming(t.drained, (m) => m.draining && members.length > 1),
    ...naming(t.nearlyFull, (m) => m.nearlyFull),
    ...naming(t.lowOnMemory, (m) => m.lowOnMemory),
    ...naming(t.backupFails, (m) => m.backupWarning),
    ...naming(t.reloadFails, (m) => m.reloadWarning),
    ...naming(t.keysDiffer, (m) => m.keysWarning),
    ...naming(t.awaitVote, (m) => m.awaitsVote),
    ...(s.strangers?.some((x) => !x.stopped) ? [t.strangers] : []),
  ]
}

/** warnings are what is not wrong yet: slow members, different builds, clocks that differ. */
export function warnings(s: StatusResponseJson): string[] {
  const found = worstFirst(s).flatMap((m) => slowness(m, s).slice(0, 1).map((x) => t.slow(nameOf(m, s.members), t.measures[x.what], span(x.took), span(x.usual))))
  const builds = [...new Set((s.members ?? []).map((m) => m.build ?? '').filter(Boolean))]
  if (builds.length > 1) found.push(t.skewVersion(builds))
  const skewed = (s.members ?? []).filter((m) => Math.abs(seconds(m.clockSkew) ?? 0) > clocksMayDiffer)
  if (skewed.length > 0) found.push(t.skewClock(skewed.map((m) => nameOf(m, s.members)), span(Math.max(...skewed.map((m) => Math.abs(seconds(m.clockSkew) ?? 0))))))
  for (const m of s.members ?? []) if (m.clockWarning) found.push(`${nameOf(m, s.members)}: ${m.clockWarning}.`)
  for (const m of s.members ?? []) if (m.backupWarning) found.push(`Continuous backup is failing on ${nameOf(m, s.members)}: ${m.backupWarning}.`)
  for (const m of s.members ?? []) if (m.reloadWarning) found.push(`${nameOf(m, s.members)}: ${m.reloadWarning}.`)
  for (const m of s.members ?? []) if (m.keysWarning) found.push(`${nameOf(m, s.members)}: ${m.keysWarning}.`)
  for (const m of s.members ?? []) if (m.diskWarning) found.push(`The disk of ${nameOf(m, s.members)} is low on space: ${m.diskWarning}.`)
  return found
}

/** whyNotRemove says why a member should not be removed now; empty: it may. */
export function whyNotRemove(s: StatusResponseJson, m: MemberJson): string {
  if (!m.voter) return ''
  const voters = (s.members ?? []).filter((x) => x.voter && x.id !== m.id)
  const healthy = voters.filter((x) => x.healthy).length
  return healthy > voters.length / 2 ? '' : t.removeQuorum
}
