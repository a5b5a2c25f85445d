// The counts of a comparison: adding up its calls, and grouping its permissions.
import type { AccessCountJson, AccessSummaryJson, AccessTotalJson } from '../api/gen/pemba/v1/access_service_pb'

/** Counts are those of one permission. */
export type Counts = {
  type: string
  permission: string
  gained: number
  lost: number
  unsure: number
  resources: number
  everybody: boolean
  fingerprint: bigint
}

/** Total counts one kind of difference for one subject type. atLeast is set if subjects is a lower bound, because several calls counted them. */
export type Total = {
  kind: NonNullable<AccessTotalJson['kind']>
  type: string
  relation: string
  subjects: number
  atLeast: boolean
  everybody: boolean
  ids: string[]
  permissions: string[]
  resources: number
}

/** Tally has the counts by TYPE#PERMISSION, and the totals by kind and subject type. */
export type Tally = { counts: Record<string, Counts>; totals: Record<string, Total> }

/** Alike is a group of permissions that change alike, with the counts of each. */
export type Alike = Counts & { permissions: string[] }

const union = (a: string[] = [], b: string[] = []) => [...new Set([...a, ...b])]

function addCounts(old: Counts | undefined, c: AccessCountJson): Counts {
  const sum = (field: 'gained' | 'lost' | 'unsure' | 'resources') => (old?.[field] ?? 0) + Number(c[field] ?? 0)
  return {
    type: c.resourceType ?? '',
    permission: c.permission ?? '',
    gained: sum('gained'),
    lost: sum('lost'),
    unsure: sum('unsure'),
    resources: sum('resources'),
    everybody: !!(old?.everybody || c.everybody),
    fingerprint: (old?.fingerprint ?? 0n) ^ BigInt(c.fingerprint ?? 0),
  }
}

function addTotal(old: Total | undefined, t: AccessTotalJson): Total {
  const ids = union(old?.ids, t.subjectIds)
  const subjects = Number(t.subjects ?? 0)
  return {
    kind: t.kind ?? 'KIND_UNSPECIFIED',
    type: t.subjectType ?? '',
    relation: t.subjectRelation ?? '',
    ids,
    subjects: Math.max(old?.subjects ?? 0, subjects, ids.length),
    atLeast: !!old && (old.atLeast || old.subjects > old.ids.length || subjects > (t.subjectIds?.length ?? 0)),
    everybody: !!(old?.everybody || t.everybody),
    permissions: union(old?.permissions, t.permissions),
    resources: (old?.resources ?? 0) + Number(t.resources ?? 0),
  }
}

/** add returns a tally that includes the summary of one more call. */
export function add(tally: Tally, summary: AccessSummaryJson | undefined): Tally {
  const [counts, totals] = [{ ...tally.counts }, { ...tally.totals }]
  for (const c of summary?.permissions ?? []) {
    const key = `${c.resourceType}#${c.permission}`
    counts[key] = addCounts(counts[key], c)
  }
  for (const t of summary?.totals ?? []) {
    const key = `${t.kind} ${t.subjectType}#${t.subjectRelation ?? ''} ${!!t.everybody}`
    totals[key] = addTotal(totals[key], t)
  }
  return { counts, totals }
}

/** totalsOf orders the totals, gains first. Usersets are secondary if objects have differences of the same kind. */
export function totalsOf(tally: Tally): { primary: Total[]; secondary: Total[] } {
  const all = Object.values(tally.totals).sort((a, b) => a.kind.localeCompare(b.kind) || Number(b.everybody) - Number(a.everybody))
  const secondary = all.filter((t) => t.relation && all.some((other) => !other.relation && other.kind === t.kind))
  return { primary: all.filter((t) => !secondary.includes(t)), secondary }
}

/** groupsOf groups the permissions: wildcard gains first, then other gains, each by size. */
export function groupsOf(tally: Tally): Alike[] {
  const groups = new Map<string, Alike>()
  for (const c of Object.values(tally.counts)) {
    const key = `${c.type} ${c.fingerprint || c.permission}`
    const group = groups.get(key) ?? { ...c, permissions: [] }
    group.permissions.push(c.permission)
    groups.set(key, group)
  }
  const rank = (g: Alike) => (g.gained > 0 ? 2 : 0) + Number(g.everybody)
  const size = (g: Alike) => (g.gained + g.lost + g.unsure) * g.permissions.length
  return [...groups.values()].sort((a, b) => rank(b) - rank(a) || size(b) - size(a))
}

/** sameDifferences tells whether two comparisons found the same differences. */
export const sameDifferences = (a: Tally, b: Tally): boolean =>
  Object.keys({ ...a.counts, ...b.counts }).every((name) => a.counts[name]?.fingerprint === b.counts[name]?.fingerprint)
