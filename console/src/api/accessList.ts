// Who has which access: a comparison with a state that has none.
import { CancelledError, useQuery, useQueryClient } from '@tanstack/react-query'
import { addToPairs, type AccessPair, type AccessRow } from '../lib/accessPairs'
import { objectText, parseContext } from '../lib/relationship'
import { texts } from '../lib/texts'
import { stream } from './client'
import { once, subjectOf } from './comparison'
import type {
  AccessDifferenceJson,
  AccessSummaryJson,
  CompareAccessRequestJson,
  CompareAccessResponseJson,
} from './gen/pemba/v1/access_service_pb'
import { at } from './revisions'

const t = texts.accessReview

/** maxRows bounds the memory of the page. */
const maxRows = 200_000

export type AccessQuery = { subject?: string; resource?: string; permission?: string; at?: string; context?: string; relations?: true }

/** AccessList has the rows so far. Only a list that has ended has a summary, which says whether it is complete. */
export type AccessList = { rows: AccessRow[]; pairs: AccessPair[]; summary?: AccessSummaryJson; unlistedStores: string }

function accessOf(d: AccessDifferenceJson): AccessRow['access'] {
  if (d.before === 'PERMISSIONSHIP_HAS_PERMISSION') return 'allowed'
  return d.before === 'PERMISSIONSHIP_CONDITIONAL_PERMISSION' ? 'conditional' : 'error'
}

const rowOf = (d: AccessDifferenceJson): AccessRow => ({
  resource: objectText(d.resource),
  permission: d.permission ?? '',
  subject: subjectOf(d),
  access: accessOf(d),
  missingContext: d.missingContext ?? [],
  exceptions: (d.exceptions ?? []).map((objectId) => objectText({ ...d.subject, objectId })),
  reason: d.reason ?? '',
})

/** listAccess follows the cursors for as long as they advance. */
async function listAccess(query: AccessQuery, signal: AbortSignal, onProgress: (list: AccessList) => void): Promise<AccessList> {
  const request: CompareAccessRequestJson = {
    noAccess: {},
    consistency: await at(query.at, true, signal),
    subject: query.subject,
    resource: query.resource,
    permissions: query.permission ? [query.permission] : [],
    context: query.context ? parseContext(query.context) : undefined,
    allRelations: query.relations,
  }
  let rows: AccessRow[] = []
  const pairs = new Map<string, AccessPair>()
  let unlistedStores = '' // those that name the subject; only the first response has them
  const onHeaders = (h: Headers) => {
    unlistedStores ||= decodeURIComponent(h.get('Pemba-Remaining-Stores') ?? '')
  }
  const list = (summary?: AccessSummaryJson): AccessList => ({ rows, pairs: [...pairs.values()], summary, unlistedStores })
  let cursor = ''
  for (;;) {
    let summary: AccessSummaryJson = { limit: t.truncated }
    const messages = stream<CompareAccessResponseJson>('POST', '/pemba/v1/access/compare', { ...request, cursor }, { signal, onHeaders })
    for await (const m of messages) {
      const received = (m.differences ?? []).map(rowOf)
      const kept = received.slice(0, maxRows - rows.length)
      rows = rows.concat(kept)
      addToPairs(pairs, kept)
      if (kept.length < received.length) return list({ limit: t.tooLong(maxRows) })
      summary = m.summary ?? summary
      onProgress(list())
    }
    if (summary.complete || !summary.cursor || summary.cursor === cursor) return list(summary)
    cursor = summary.cursor
  }
}

const noPairs: AccessPair[] = []

/** useAccessList lists access while it is shown. Each round starts with an empty list. */
export function useAccessList(query: AccessQuery, round: number) {
  const client = useQueryClient()
  const queryKey = ['accessList', query, round]
  const q = useQuery({
    queryKey,
    queryFn: ({ signal }) =>
      listAccess(query, signal, (list) => {
        if (!signal.aborted) client.setQueryData(queryKey, list)
      }),
    ...once,
    structuralSharing: false,
  })
  return {
    rows: q.data?.rows ?? [],
    pairs: q.data?.pairs ?? noPairs,
    summary: q.data?.summary,
    unlistedStores: q.data?.unlistedStores,
    time: q.dataUpdatedAt,
    running: q.fetchStatus !== 'idle',
    error: q.error instanceof CancelledError ? null : q.error,
    stop: () => void client.cancelQueries({ queryKey, exact: true }, { revert: false }),
  }
}
