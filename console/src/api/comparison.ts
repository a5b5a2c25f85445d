// Who gains or loses access through a change.
import { use, useEffect } from 'react'
import { CancelledError, useQuery, useQueryClient } from '@tanstack/react-query'
import { objectText, subjectText } from '../lib/relationship'
import { add, sameDifferences, type Tally } from '../lib/tally'
import { texts } from '../lib/texts'
import { stream } from './client'
import type {
  AccessDifferenceJson,
  AccessSummaryJson,
  CompareAccessRequestJson,
  CompareAccessResponseJson,
  RelatedComparisonJson,
} from './gen/pemba/v1/access_service_pb'
import { InStore } from './inStore'

const examplesPerPermission = 10
const reuseMillis = 60_000

/** Asked is a request with the headers of the write that it proposes. digest, if it is known, identifies that write. */
export type Asked = CompareAccessRequestJson & { headers?: Record<string, string>; digest?: string }

/** Compared is a comparison so far. It is complete only if its summary says so. Examples are keyed by TYPE#PERMISSION. */
export type Compared = Tally & {
  request: Asked
  examples: Record<string, AccessDifferenceJson[]>
  examined: number
  total: number
  summary?: AccessSummaryJson
}

/** Related is the comparison of a changed store or an earlier model. repeats is set if the newest model has the same differences. */
export type Related = Compared & { of: RelatedComparisonJson; failure?: string; repeats?: boolean }

/** Run is a comparison with its related ones, including those that have not started. */
export type Run = { main: Compared; related: Related[] }

const permissionOf = (d: AccessDifferenceJson): string => `${d.resource?.objectType}#${d.permission}`
export const subjectOf = (d: AccessDifferenceJson): string => subjectText({ object: d.subject, optionalRelation: d.subjectRelation })
export const isWildcard = (d: AccessDifferenceJson): boolean => d.subject?.objectId === '*'
export const differs = (c: Compared): boolean => Object.keys(c.counts).length + Object.keys(c.examples).length > 0

const unstarted = (request: Asked): Compared => ({
  request,
  counts: {},
  totals: {},
  examples: {},
  examined: 0,
  total: 0,
})
const isComplete = (run: Run | undefined): boolean =>
  !!run && [run.main, ...run.related].every((c) => c.summary?.complete && !c.summary.coverage?.moreRelated)

function withExamples(c: Compared, differences: AccessDifferenceJson[] = []): Compared {
  const examples = { ...c.examples }
  for (const d of differences) {
    const kept = examples[permissionOf(d)] ?? []
    if (kept.filter((e) => isWildcard(e) === isWildcard(d) && e.kind === d.kind).length < examplesPerPermission)
      examples[permissionOf(d)] = [...kept, d]
  }
  return { ...c, examples }
}

/** compare runs a comparison, and continues it after a limit for as long as it advances. */
async function compare(request: Asked, signal: AbortSignal, onProgress?: (c: Compared) => void): Promise<Compared> {
  const { headers, ...body } = { ...request, digest: undefined }
  let now = unstarted(request)
  for (let cursor = ''; ;) {
    const earlier = now
    let next = ''
    for await (const m of stream<CompareAccessResponseJson>('POST', '/pemba/v1/access/compare', { ...body, cursor }, { signal, headers })) {
      const first = !differs(now)
      now = withExamples(now, m.differences)
      const summary = m.summary ?? m.progress?.partial
      if (summary) {
        const { modelPlan, coverage } = earlier.summary ?? summary // only the first call returns them in full
        now = { ...now, ...add(earlier, summary), summary: { ...summary, modelPlan, coverage, complete: m.summary?.complete } }
      }
      const counted = m.summary ?? m.progress
      if (counted) now.examined = earlier.examined + Number(counted.resources ?? 0)
      if (Number(m.progress?.total ?? 0) > 0) now.total = earlier.examined + Number(m.progress?.total)
      if (m.summary) next = m.summary.cursor ?? ''
      if (counted || first) onProgress?.(now)
    }
    if (now.summary?.complete || !next || next === cursor) return now
    cursor = next
  }
}

/** pinned is the request of a comparison, at the revisions that it used. */
function pinned({ request, summary }: Compared): Asked {
  const exact = { ...request }
  if (summary?.beforeAt && !request.consistency?.atExactSnapshot) exact.consistency = { atExactSnapshot: summary.beforeAt }
  if (summary?.afterAt && request.revision && !request.revision.atExactSnapshot) exact.revision = { atExactSnapshot: summary.afterAt }
  return exact
}

/** compareAll runs a comparison, and then the related ones in turn. */
async function compareAll(request: Asked, signal: AbortSignal, onProgress: (run: Run) => void): Promise<Run> {
  const related: Related[] = []
  const enqueue = (parent: Compared, storeName?: string) => {
    for (const of of parent.summary?.coverage?.related ?? []) {
      if (related.some((r) => r.of.storeId === of.storeId && r.of.modelId === of.modelId)) continue
      related.push({
        ...unstarted({ ...pinned(parent), storeId: of.storeId, modelId: of.modelId }),
        of: { ...of, storeName: of.storeName || storeName },
      })
    }
  }
  const report = (main: Compared) => onProgress({ main, related: related.map((r) => ({ ...r })) })
  const main = await compare(request, signal, (c) => {
    enqueue(c)
    report(c)
  })
  for (const r of related) {
    const newest = r.of.modelId ? [main, ...related].find((c) => c.request.storeId === r.of.storeId && !c.request.modelId) : undefined
    try {
      await compare(r.request, signal, (c) => {
        Object.assign(r, c, { repeats: newest && differs(newest) && sameDifferences(c, newest) })
        enqueue(c, r.of.storeName)
        report(main)
      })
    } catch (e) {
      if (signal.aborted) throw e
      r.failure = e instanceof Error ? e.message : String(e)
    }
  }
  return { main, related }
}

/** once are the options of an expensive query: it runs when it is first shown, and again only on request. */
export const once = { staleTime: 'static', gcTime: 0, retry: false } as const

/**
 * useComparison runs a comparison while it is shown. Components with the same arguments share one run.
 * With the version of the live schema, a complete result also outlasts them briefly.
 */
export function useComparison(asked: Asked | undefined, schemaVersion?: string) {
  const request = { ...asked, storeId: use(InStore), usersets: true, foldExamples: true }
  const client = useQueryClient()
  const queryKey = ['comparison', request.digest ? { ...request, write: undefined } : request, schemaVersion] // each render hashes it
  const q = useQuery({
    queryKey,
    queryFn: ({ signal }) =>
      compareAll(client.getQueryData<Run>(queryKey)?.main.request ?? request, signal, (run) => {
        if (!signal.aborted) client.setQueryData(queryKey, run)
      }),
    ...once,
    enabled: !!asked,
    gcTime: schemaVersion ? reuseMillis : 0,
    structuralSharing: false,
  })
  // An abandoned run must start again when it is next shown.
  const id = JSON.stringify(queryKey)
  useEffect(
    () => () =>
      client.removeQueries({
        queryKey: ['comparison'],
        predicate: (c) => c.getObserversCount() === 0 && !!c.state.dataUpdateCount && !isComplete(c.state.data as Run | undefined),
      }),
    [client, id],
  )
  return {
    run: q.data,
    running: q.fetchStatus !== 'idle',
    complete: q.fetchStatus === 'idle' && q.isSuccess && isComplete(q.data),
    error: q.error instanceof CancelledError ? null : q.error,
    stop: () => void client.cancelQueries({ queryKey, exact: true }, { revert: false }),
    again: (allRelations = q.data?.main.request.allRelations) => {
      client.setQueryData<Run>(queryKey, { main: unstarted({ ...request, allRelations }), related: [] })
      void q.refetch()
    },
  }
}

/** useExplained repeats a comparison for one difference, to get both explanations. */
export function useExplained(of: Compared, d: AccessDifferenceJson) {
  const narrow = {
    explain: true,
    permissions: [permissionOf(d)],
    resource: objectText(d.resource),
    subject: isWildcard(d) ? d.subject?.objectType : objectText(d.subject),
  }
  return useQuery({
    queryKey: ['explained', of.request, narrow, d.subjectRelation],
    queryFn: async ({ signal }) => {
      // An exact revision lacks the expirations since it was written.
      for (const request of [pinned(of), of.request]) {
        const result = await compare({ ...request, ...narrow }, signal)
        const found = result.examples[permissionOf(d)]?.find((e) => subjectOf(e) === subjectOf(d) && e.kind === d.kind)
        if (found) return found
        if (result.summary?.limit) throw new Error(result.summary.limit)
      }
      throw new Error(texts.comparison.gone)
    },
    ...once,
  })
}
