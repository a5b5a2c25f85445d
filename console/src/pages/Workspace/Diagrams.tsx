import { useState } from 'react'
import { Alert, Badge, Button, Group, SegmentedControl, Text } from '@mantine/core'
import { del, post } from '../../api/client'
import type { DiagramJson, ListDiagramsResponseJson } from '../../api/gen/pemba/portal/v1/diagrams_pb'
import type { WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { useMe } from '../../api/me'
import { path, useChange, usePaged } from '../../api/portal/lists'
import { can, personName } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { DataTable, type Column, type RowAction } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Failure, Refused } from '../../components/Failure'
import { FoldedFilters } from '../../components/FoldedFilters'
import { Loading } from '../../components/Loading'
import { SearchField } from '../../components/SearchField'
import { AgoOrNever } from '../../components/When'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'
import { Audience } from './Audience'
import { Comments } from './Comments'
import { CreateDiagram } from './CreateDiagram'
import { Matrix } from './Matrix'
import { nameColumn, useOpening } from './opening'

const t = texts.portal.diagram

const columns: Column<DiagramJson>[] = [
  nameColumn,
  { id: 'state', phone: 'summary', header: texts.portal.state, width: 'minmax(150px, 1.5fr)', cell: (d) => (
    <Group gap={6}><Badge variant="light" color={d.published ? 'sea' : 'gray'}>{d.published ? t.published : t.draft}</Badge>{d.checkedOutBy && <Text size="xs">{t.lock(personName(d.checkedOutBy))}</Text>}</Group>
  ) },
  { id: 'changed', phone: 'summary', header: texts.portal.changed, width: '170px', cell: (d) => <AgoOrNever at={d.changedAt} /> },
]

// Steps that need no question, each with the permission that allows it.
const steps: { permission: string; call: string; label: string; when: (d: DiagramJson, mine: boolean) => boolean }[] = [
  { permission: 'view', call: 'check-in', label: t.checkIn, when: (_, mine) => mine }, // also for those who may no longer save
  { permission: 'publish', call: 'publish', label: t.publish, when: (d) => !d.published },
  { permission: 'unpublish', call: 'unpublish', label: t.unpublish, when: (d) => !!d.published },
]

/** lock is why an editor cannot change a diagram, if another user has checked it out. */
const lock = (d: DiagramJson) => (d.checkedOutBy && !can(d.allowed, 'save') ? { reason: texts.diagrams.audience.locked(personName(d.checkedOutBy)) } : {})

type Open = { what: 'create' | 'matrix' } | { what: 'rights' | 'comments' | 'audience' | 'force' | 'delete'; diagram: DiagramJson }

/** Diagrams are those of a model that one may view. */
export function Diagrams({ of: w }: { of: WorkspaceJson }) {
  const [search, setSearch] = useState('')
  const [state, setState] = useState('')
  const [open, setOpen] = useState<Open>()
  const all = usePaged(path('workspaces', w.id ?? '', 'diagrams'), { search, state }, (a: ListDiagramsResponseJson) => a.diagrams)
  const step = useChange(({ d, call }: { d: DiagramJson; call: string }) => post(path('diagrams', d.id ?? '', call), {}))
  const force = useChange((d: DiagramJson) => post(path('diagrams', d.id ?? '', 'force-check-in'), { release: true }))
  const remove = useChange((d: DiagramJson) => del(path('diagrams', d.id ?? '')))
  const opening = useOpening()
  const { person } = useMe()
  const holds = (d: DiagramJson) => !!d.checkedOutBy && d.checkedOutBy.id === person?.id
  const actions = (d: DiagramJson): RowAction[] => [
    ...opening.actions(d),
    ...steps.filter((s) => s.when(d, holds(d)) && can(d.allowed, s.permission)).map((s) => ({
      label: s.label,
      onClick: () => step.mutate({ d, call: s.call }, { onSuccess: () => saved(t.done(d.name ?? '', s.label.toLowerCase())) }),
    })),
    ...(can(d.allowed, 'check_out') ? [{ label: texts.diagrams.audience.action, onClick: () => setOpen({ what: 'audience', diagram: d }), ...lock(d) }] : []),
    { label: t.comments, onClick: () => setOpen({ what: 'comments', diagram: d }) },
    ...(can(w.allowed, 'share') ? [{ label: t.matrix, onClick: () => setOpen({ what: 'rights', diagram: d }) }] : []),
    ...(d.checkedOutBy && can(d.allowed, 'force_check_in') && !holds(d) ? [{ label: t.force, onClick: () => setOpen({ what: 'force', diagram: d }) }] : []),
    ...(can(d.allowed, 'delete') ? [{ label: t.delete, danger: true, onClick: () => setOpen({ what: 'delete', diagram: d }) }] : []),
  ]
  const chosen = (what: Open['what']) => (open?.what === what && 'diagram' in open ? open.diagram : undefined)
  const close = () => setOpen(undefined)
  const forced = chosen('force')
  const gone = chosen('delete')
  return (
    <>
      <Group mb="sm" justify="space-between">
        <Group gap="xs">
          <SearchField label={texts.common.search} value={search} onChange={setSearch} />
          <FoldedFilters values={[state]}>
            <SegmentedControl aria-label={texts.portal.state} value={state} onChange={setState} data={[{ value: '', label: t.all }, { value: 'draft', label: t.drafts }, { value: 'published', label: t.publishedOnly }]} />
          </FoldedFilters>
        </Group>
        <Group gap="xs">
          {can(w.allowed, 'share') && <Button variant="default" onClick={() => setOpen({ what: 'matrix' })}>{t.matrix}</Button>}
          {can(w.allowed, 'create_diagram') && <WriteButton onClick={() => setOpen({ what: 'create' })}>{t.create}</WriteButton>}
        </Group>
      </Group>
      {can(w.allowed, 'edit') && !can(w.allowed, 'publish') && <Alert color="gray" role="note" mb="sm">{texts.diagrams.restricted}</Alert>}
      {opening.failure}
      {step.isError && <Failure error={step.error} what={t.step} />}
      {all.isPending && <Loading />}
      {all.isError && <Refused error={all.error} what={texts.portal.workspace.tabs.diagrams} permission="read" retry={all.refetch} />}
      {all.isSuccess && all.rows.length === 0 && (search || state ? <Empty kind="noMatch" title={texts.portal.workspace.noMatch} action={<Button variant="default" onClick={() => { setSearch(''); setState('') }}>{texts.common.clear}</Button>} /> : <Empty kind="nothing" title={t.none}>{t.noneHint}</Empty>)}
      {all.rows.length > 0 && (
        <DataTable label={texts.portal.workspace.tabs.diagrams} columns={columns} rows={all.rows} rowKey={(d) => d.id ?? ''} rowName={(d) => d.name ?? ''} total={all.total}
          hasMore={all.hasNextPage} loadingMore={all.isFetchingNextPage} onMore={all.more} actions={actions} />
      )}
      <CreateDiagram workspace={w.id ?? ''} opened={open?.what === 'create'} onClose={close} />
      <Matrix workspace={w} diagram={chosen('rights')} opened={open?.what === 'matrix' || open?.what === 'rights'} onClose={close} />
      <Audience workspace={w} diagram={chosen('audience')} onClose={close} />
      <Comments diagram={chosen('comments')} onClose={close} />
      <Confirm opened={!!forced} onClose={close} title={t.forceTitle(forced?.name ?? '')} action={t.force} onConfirm={async () => { if (forced) await force.mutateAsync(forced) }}>{t.forceAbout(personName(forced?.checkedOutBy))}</Confirm>
      <Confirm opened={!!gone} onClose={close} title={t.deleteTitle(gone?.name ?? '')} action={t.delete} onConfirm={async () => { if (gone) await remove.mutateAsync(gone) }}>{t.deleteAbout}</Confirm>
    </>
  )
}
