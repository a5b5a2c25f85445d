// Who has which access: a comparison with a state that has none.
import { CancelledError, useQuery, useQueryClient } from '@tanstack/react-query'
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

export type AccessRow = {
  resource: string
  permission: string
  subject: string
  access: 'allowed' | 'conditional' | 'error'
  missingContext: string[]
  exceptions: string[]
  reason: string
}

/** AccessList has the rows so far. Only a list that has ended has a summary, which says whether it is complete. */
export type AccessList = { rows: AccessRow[]; summary?: AccessSummaryJson }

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
  let cursor = ''
  for (;;) {
    let summary: AccessSummaryJson = { limit: t.truncated }
    for await (const m of stream<CompareAccessResponseJson>('POST', '/pemba/v1/access/compare', { ...request, cursor }, { signal })) {
      rows = rows.concat((m.differences ?? []).map(rowOf))
      if (rows.length > maxRows) return { rows: rows.slice(0, maxRows), summary: { limit: t.tooLong(maxRows) } }
      summary = m.summary ?? summary
      onProgress({ rows })
    }
    if (summary.complete || !summary.cursor || summary.cursor === cursor) return { rows, summary }
    cursor = summary.cursor
  }
}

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
    summary: q.data?.summary,
    time: q.dataUpdatedAt,
    running: q.fetchStatus !== 'idle',
    error: q.error instanceof CancelledError ? null : q.error,
    stop: () => void client.cancelQueries({ queryKey, exact: true }, { revert: false }),
  }
}
