import { useState } from 'react'
import { Button, Group, SegmentedControl, Text } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import type { SubscriptionJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import type { ListWorkspacesResponseJson, WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { path, usePaged } from '../../api/portal/lists'
import { can, memberName, personName, roleLabel, serviceName, workspaceNoun } from '../../api/portal/words'
import { DataTable, useSelection, type Column, type RowAction } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { FoldedFilters } from '../../components/FoldedFilters'
import { TextLink } from '../../components/links'
import { Loading } from '../../components/Loading'
import { SearchField } from '../../components/SearchField'
import { SelectionBar } from '../../components/SelectionBar'
import { Ago } from '../../components/When'
import { WriteButton } from '../../components/WriteButton'
import { count, list, plural } from '../../lib/format'
import type { Item } from '../../lib/items'
import { texts } from '../../lib/texts'
import { DeleteWorkspace } from '../Workspace/DeleteWorkspace'
import { EditWorkspace } from '../Workspace/EditWorkspace'
import { Share } from '../Workspace/Share'
import { readService } from './filter'
import { SetOwner, workspaceItem } from './SetOwner'

const t = texts.portal.workspace
const route = getRouteApi('/shell/services/$sid')

const columns: Column<WorkspaceJson>[] = [
  { id: 'name', header: texts.portal.name, width: 'minmax(170px, 2fr)', sort: true, cell: (w) => <><TextLink to="/services/$sid/workspaces/$wid" params={{ sid: w.subscriptionId ?? '', wid: w.id ?? '' }} className="app-quiet" size="sm">{w.name}</TextLink>{w.effectiveRole && <Text size="xs" c="dimmed">{roleLabel(w.effectiveRole)}{w.through && ` ${texts.company.person.through(memberName(w.through))}`}</Text>}</> },
  { id: 'owner', header: texts.portal.owner, width: 'minmax(140px, 1.5fr)', cell: (w) => <>{list((w.owners ?? []).filter((o) => o.active || w.onlyInactiveOwners).map(personName))}{w.onlyInactiveOwners && <Text size="xs">{t.inactive}</Text>}</> },
  { id: 'people', header: texts.portal.people, width: '90px', cell: (w) => count(w.users ?? 0) },
  { id: 'changed', phone: 'summary', header: texts.portal.changed, width: '130px', sort: true, cell: (w) => (w.changedAt ? <Ago at={w.changedAt} now={new Date()} /> : '') },
]

type Open = { what: 'create' } | { what: 'owner'; chosen?: Item[] } | { what: 'edit' | 'share' | 'delete'; workspace: WorkspaceJson }

/** Workspaces are those of a subscription that one may read. */
export function Workspaces({ of: s }: { of: SubscriptionJson }) {
  const sid = s.id ?? ''
  const noun = workspaceNoun(s.service)
  const navigate = route.useNavigate()
  const { search, show = 'all', order = 'name' } = route.useSearch()
  const set = (change: { search?: string; show?: string; order?: string }) => void navigate({ search: (was) => readService({ ...was, ...change }), replace: true })
  const [open, setOpen] = useState<Open>()
  const params = { search, order, mine: show === 'mine', onlyInactiveOwners: show === 'inactive' }
  const all = usePaged(path('subscriptions', sid, 'workspaces'), params, (a: ListWorkspacesResponseJson) => a.workspaces)
  const go = (w: WorkspaceJson) => void navigate({ to: '/services/$sid/workspaces/$wid', params: { sid, wid: w.id ?? '' } })
  const actions = (w: WorkspaceJson): RowAction[] => [
    ...(can(w.allowed, 'edit_info') ? [{ label: t.edit, onClick: () => setOpen({ what: 'edit', workspace: w }) }] : []),
    ...(can(w.allowed, 'share') ? [{ label: t.share, onClick: () => setOpen({ what: 'share', workspace: w }) }] : []),
    ...(w.portalUrl ? [] : [{ label: t.open, onClick: () => go(w) }]),
    { label: texts.portal.home.open(serviceName(s.service)), onClick: () => window.location.assign(w.portalUrl ?? ''), ...(w.portalUrl ? {} : { reason: t.noPortal }) },
    ...(can(w.allowed, 'delete') ? [{ label: t.delete, danger: true, onClick: () => setOpen({ what: 'delete', workspace: w }) }] : []),
  ]
  const close = () => setOpen(undefined)
  const manages = can(s.allowed, 'manage_settings')
  const selection = useSelection(all.rows, workspaceItem, { scope: JSON.stringify([sid, search, show]) })
  const filtered = !!search || show !== 'all'
  return (
    <>
      <Group mb="sm" justify="space-between">
        <Group gap="xs">
          <SearchField label={t.search} value={search} onChange={(s) => set({ search: s })} />
          <FoldedFilters values={[show !== 'all']}>
            <SegmentedControl aria-label={noun.many} value={show} onChange={(to) => set({ show: to })} data={[{ value: 'all', label: t.all }, { value: 'mine', label: t.mine }, ...(can(s.allowed, 'include_user') ? [{ value: 'inactive', label: t.inactive }] : [])]} />
          </FoldedFilters>
        </Group>
        <Group gap="xs">
          {manages && show === 'inactive' && all.rows.length > 0 && (
            <WriteButton variant="default" reason={selection.items.length > 0 ? texts.selection.clearFirst : ''} onClick={() => setOpen({ what: 'owner' })}>{t.setOwner}</WriteButton>
          )}
          {can(s.allowed, 'create_workspace') && <WriteButton onClick={() => setOpen({ what: 'create' })}>{t.create(noun.one)}</WriteButton>}
        </Group>
      </Group>
      <SelectionBar of={selection}>
        <WriteButton size="xs" variant="default" onClick={() => setOpen({ what: 'owner', chosen: selection.items })}>{t.setOwnerOf(plural(selection.items.length, noun.one))}</WriteButton>
      </SelectionBar>
      {all.isPending && <Loading />}
      {all.isError && <Refused error={all.error} what={noun.many} permission="access_portal" retry={all.refetch} />}
      {all.isSuccess && all.rows.length === 0 && (filtered
        ? <Empty kind="noMatch" title={t.noMatch} action={<Button variant="default" onClick={() => set({ search: '', show: 'all' })}>{texts.common.clear}</Button>} />
        : <Empty kind="nothing" title={t.none(noun.one)}>{can(s.allowed, 'create_workspace') ? t.noneHint(noun.one) : ''}</Empty>)}
      {all.rows.length > 0 && (
        <DataTable label={noun.many} columns={columns} rows={all.rows} rowKey={(w) => w.id ?? ''} rowName={(w) => w.name ?? ''} total={all.total} order={order} onOrder={(to) => set({ order: to })}
          hasMore={all.hasNextPage} loadingMore={all.isFetchingNextPage} onMore={all.more} onOpen={go} actions={actions} {...(manages ? selection.table : {})} />
      )}
      <EditWorkspace subscription={sid} noun={noun.one} opened={open?.what === 'create' || open?.what === 'edit'} {...(open?.what === 'edit' ? { workspace: open.workspace } : {})} onClose={close} />
      {open?.what === 'owner' && <SetOwner of={s} chosen={open.chosen} onDone={selection.clear} onClose={close} />}
      <Share workspace={open?.what === 'share' ? open.workspace : undefined} onClose={close} />
      <DeleteWorkspace workspace={open?.what === 'delete' ? open.workspace : undefined} onClose={close} />
    </>
  )
}
