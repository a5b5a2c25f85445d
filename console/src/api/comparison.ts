// Who gains or loses access through a change.
import { use } from 'react'
import { CancelledError, useQuery, useQueryClient } from '@tanstack/react-query'
import { objectText } from '../lib/relationship'
import { texts } from '../lib/texts'
import { stream } from './client'
import type { AccessCountJson, AccessDifferenceJson, AccessSummaryJson, CompareAccessRequestJson, CompareAccessResponseJson } from './gen/pemba/v1/access_service_pb'
import { confirmed, InStore } from './inStore'

const examplesPerPermission = 10

/** Counts are those of one permission. atLeast is set if subjects is a lower bound, because several calls counted them. */
export type Counts = { name: string; gained: number; lost: number; unsure: number; subjects: number; resources: number; atLeast: boolean; everybody: boolean }

/** Compared is a comparison so far. It is complete only if its summary says so. */
export type Compared = { counts: Counts[]; examples: AccessDifferenceJson[]; examined: number; found: number; summary?: AccessSummaryJson }

const permissionOf = (d: AccessDifferenceJson): string => `${d.resource?.objectType}#${d.permission}`
export const isWildcard = (d: AccessDifferenceJson): boolean => d.subject?.objectId === '*'

function add(counts: Map<string, Counts>, c: AccessCountJson): void {
  const name = `${c.resourceType}#${c.permission}`
  const old = counts.get(name)
  const sum = (field: 'gained' | 'lost' | 'unsure' | 'resources') => (old?.[field] ?? 0) + Number(c[field] ?? 0)
  counts.set(name, {
    name, gained: sum('gained'), lost: sum('lost'), unsure: sum('unsure'), resources: sum('resources'),
    subjects: Math.max(old?.subjects ?? 0, Number(c.subjects ?? 0)), atLeast: !!old, everybody: !!(old?.everybody || c.everybody),
  })
}

/** compare runs a comparison, and continues it after a limit for as long as it advances. */
export async function compare(request: CompareAccessRequestJson, signal: AbortSignal, onProgress?: (c: Compared) => void): Promise<Compared> {
  const counts = new Map<string, Counts>()
  const examples = new Map<string, AccessDifferenceJson[]>()
  let examined = 0
  let modelPlan: AccessSummaryJson['modelPlan'] // only the first call returns it
  const state = (resources = '0', differences = '0'): Compared => ({
    counts: [...counts.values()], examples: [...examples.values()].flat(), examined: examined + Number(resources),
    found: [...counts.values()].reduce((n, c) => n + c.gained + c.lost + c.unsure, Number(differences)),
  })
  for (let cursor = ''; ;) {
    let summary: AccessSummaryJson | undefined
    for await (const m of stream<CompareAccessResponseJson>('POST', '/pemba/v1/access/compare', { ...request, cursor }, { signal })) {
      for (const d of confirmed(m, request.storeId).differences ?? []) {
        const key = `${permissionOf(d)} ${isWildcard(d)}`
        examples.set(key, [...(examples.get(key) ?? []), d].slice(0, examplesPerPermission))
      }
      if (m.progress) onProgress?.(state(m.progress.resources, m.progress.differences))
      modelPlan ??= m.summary?.modelPlan
      if (m.summary) summary = { ...m.summary, modelPlan }
    }
    for (const c of summary?.permissions ?? []) add(counts, c)
    examined += Number(summary?.resources ?? 0)
    if (summary?.complete || !summary?.cursor || summary.cursor === cursor) return { ...state(), summary }
    cursor = summary.cursor
  }
}

/** once are the options of an expensive query: it runs when it is first shown, and again only on request. */
export const once = { staleTime: 'static', gcTime: 0, retry: false } as const

/** useComparison runs a comparison while it is shown. Components with the same request share one run. */
export function useComparison(asked: CompareAccessRequestJson) {
  const request = { ...asked, storeId: use(InStore) }
  const client = useQueryClient()
  const queryKey = ['comparison', request]
  const q = useQuery({ queryKey, queryFn: ({ signal }) => compare(request, signal, (c) => client.setQueryData(queryKey, c)), ...once })
  return {
    result: q.data,
    running: q.fetchStatus !== 'idle',
    complete: q.fetchStatus === 'idle' && q.isSuccess && !!q.data.summary?.complete,
    error: q.error instanceof CancelledError ? null : q.error,
    stop: () => void client.cancelQueries({ queryKey, exact: true }, { revert: false }),
    again: () => void q.refetch(),
  }
}

/** useExplained repeats a comparison for one difference, at the same revisions, to get both explanations. */
export function useExplained(request: CompareAccessRequestJson, summary: AccessSummaryJson | undefined, d: AccessDifferenceJson) {
  const narrow = { ...request, storeId: use(InStore), explain: true, permissions: [permissionOf(d)], resource: objectText(d.resource), subject: isWildcard(d) ? d.subject?.objectType : objectText(d.subject) }
  if (summary && !request.consistency?.atExactSnapshot) narrow.consistency = { atExactSnapshot: summary.beforeAt }
  if (summary && request.revision && !request.revision.atExactSnapshot) narrow.revision = { atExactSnapshot: summary.afterAt }
  return useQuery({
    queryKey: ['explained', narrow],
    queryFn: async ({ signal }) => {
      const result = await compare(narrow, signal)
      const found = result.examples.find((e) => objectText(e.subject) === objectText(d.subject))
      if (!found) throw new Error(result.summary?.limit || texts.comparison.gone)
      return found
    },
    ...once,
  })
}
