import { useState } from 'react'
import { Button, Table, Text } from '@mantine/core'
import { useInfiniteQuery } from '@tanstack/react-query'
import { post } from '../api/client'
import { isApiError } from '../api/errors'
import { consistency } from '../api/freshness'
import type { RelationshipJson } from '../api/gen/authzed/api/v1/core_pb'
import type { HistoryEvent_OperationJson, ReadHistoryResponseJson } from '../api/gen/pemba/console/v1/history_pb'
import { atLeast, useMe } from '../api/me'
import { exactly } from '../lib/filter'
import { ago, moment } from '../lib/format'
import { texts } from '../lib/texts'
import { Claim, claimOf } from './Claim'
import { Failure } from './Failure'
import { Loading } from './Loading'
import { Named } from './Named'
import { ScrollBox } from './ScrollBox'
import { Undo } from './Undo'
import { WriteButton } from './WriteButton'

const t = texts.workbench.history
const words: Record<HistoryEvent_OperationJson, string> = {
  OPERATION_UNSPECIFIED: '', OPERATION_CREATED: t.created, OPERATION_REPLACED: t.replaced, OPERATION_DELETED: t.deleted, OPERATION_EXPIRED: t.expired,
}

/** History is what happened to one relationship: who, when, at which revision. */
export function History({ relationship }: { relationship: RelationshipJson }) {
  const me = useMe()
  const [undoing, setUndoing] = useState<string>()
  const mayUndo = atLeast(me.workbench, 'write') && !me.reserved.includes(relationship.resource?.objectType ?? '')
  return (
    <>
      <Events of={relationship} onUndo={mayUndo ? setUndoing : undefined} />
      {undoing && <Undo selection={{ revisions: [{ first: undoing }], filter: exactly(relationship) }} onClose={() => setUndoing(undefined)} />}
    </>
  )
}

function Events({ of: r, onUndo }: { of: RelationshipJson; onUndo?: (revision: string | undefined) => void }) {
  const history = useInfiniteQuery({
    queryKey: ['history', r.resource, r.relation, r.subject],
    queryFn: ({ signal, pageParam }) => post<ReadHistoryResponseJson>('/pemba/console/v1/history/relationships',
      { consistency: consistency(), resource: r.resource, optionalRelation: r.relation, optionalSubject: r.subject, optionalLimit: 20, ...(pageParam ? { optionalCursor: pageParam } : {}) }, { signal }),
    staleTime: 0,
    initialPageParam: undefined as ReadHistoryResponseJson['afterResultCursor'],
    getNextPageParam: (last) => last.afterResultCursor ?? undefined,
  })
  const now = new Date(history.dataUpdatedAt)
  if (history.isPending) return <Loading rows={2} />
  if (isApiError(history.error, 'UNIMPLEMENTED') || isApiError(history.error, 'NOT_FOUND')) return <Text size="sm" c="dimmed">{t.none}</Text>
  if (history.isError) return <Failure error={history.error} what={t.reading} retry={history.refetch} />
  const events = history.data.pages.flatMap((p) => p.events ?? [])
  if (events.length === 0) return <Text size="sm" c="dimmed">{t.none}</Text>
  return (
    <ScrollBox label={t.label}><Table mt="xs" verticalSpacing={6}>
      <Table.Thead><Table.Tr>{t.columns.map((c) => <Table.Th key={c} scope="col">{c}</Table.Th>)}{onUndo && <Table.Th scope="col"><span className="app-hidden">{texts.common.actions}</span></Table.Th>}</Table.Tr></Table.Thead>
      <Table.Tbody>
        {events.map((e) => (
          <Table.Tr key={`${e.revision}-${e.operation}`}>
            <Table.Td>{words[e.operation ?? 'OPERATION_UNSPECIFIED']}</Table.Td>
            <Table.Td>{e.recorded && e.time ? <time dateTime={e.time} title={moment(new Date(e.time))}>{ago(new Date(e.time), now)}</time> : t.unknown}</Table.Td>
            <Table.Td>{e.recorded ? (e.actor ? <Named of={e.actor} /> : t.nobody) : t.unknown}<Claim of={claimOf(e.metadata)} /></Table.Td>
            <Table.Td>{e.revision ?? '0'}</Table.Td>
            {onUndo && (
              <Table.Td>
                {e.recorded && e.operation !== 'OPERATION_EXPIRED' && <WriteButton size="compact-sm" variant="default" aria-label={texts.changes.undo.revision(e.revision ?? '0')} onClick={() => onUndo(e.revision)}>{texts.changes.undo.action}</WriteButton>}
              </Table.Td>
            )}
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
    {history.hasNextPage && <Button size="compact-sm" variant="default" mt="xs" loading={history.isFetchingNextPage} onClick={() => void history.fetchNextPage()}>{t.more}</Button>}
    </ScrollBox>
  )
}
