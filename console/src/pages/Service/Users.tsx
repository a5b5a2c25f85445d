import { useState } from 'react'
import { Button, Group, Select } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import type { ListSubscriptionUsersResponseJson, SubscriptionJson, SubscriptionUserJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { path, usePaged } from '../../api/portal/lists'
import { can, memberKey, memberName, roleLabel } from '../../api/portal/words'
import { DataTable, useSelection, type Column, type RowAction } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { FoldedFilters } from '../../components/FoldedFilters'
import { Loading } from '../../components/Loading'
import { Who } from '../../components/portal/Who'
import { SearchField } from '../../components/SearchField'
import { WriteButton } from '../../components/WriteButton'
import { count, list } from '../../lib/format'
import { texts } from '../../lib/texts'
import { CreateUser } from './CreateUser'
import { Include } from './Include'
import { ChangeRole } from './ChangeRole'
import { readService } from './filter'
import { RemoveUser } from './RemoveUser'
import { Retained, RetainedNotice } from './Retained'
import { memberItem, Selection } from './Selection'

const t = texts.portal.service
const route = getRouteApi('/shell/services/$sid')

const states = ['USER_STATE_INVITED', 'USER_STATE_ACTIVE', 'USER_STATE_DEACTIVATED'] as const
const groupsOf = (u: SubscriptionUserJson) => list((u.groups ?? []).map(memberName))
const includedHow = (u: SubscriptionUserJson) => (u.indirect ? t.through(groupsOf(u)) : u.groups?.length ? t.bothWays(groupsOf(u)) : t.directly)
const highestRole = (u: SubscriptionUserJson) => (u.role === 'user' && u.groupRole ? u.groupRole : u.role)

const columns: Column<SubscriptionUserJson>[] = [
  { id: 'who', header: texts.portal.name, width: 'minmax(180px, 2fr)', cell: (u) => <Who member={u.member} strong /> },
  { id: 'role', phone: 'title', header: texts.portal.role, width: '140px', cell: (u) => roleLabel(highestRole(u)) },
  { id: 'how', header: t.included, width: 'minmax(140px, 1.5fr)', cell: (u) => <span className="app-wrap">{includedHow(u)}</span> },
  { id: 'workspaces', header: t.workspaces, width: '170px', cell: (u) => count(u.effectiveWorkspaces ?? 0) },
]

type Open = { what: 'include' | 'create' | 'retained' } | { what: 'role' | 'remove'; user: SubscriptionUserJson }

/** Users is who is included in a subscription. */
export function Users({ of: s }: { of: SubscriptionJson }) {
  const id = s.id ?? ''
  const { search, role, state } = route.useSearch()
  const navigate = route.useNavigate()
  const set = (change: { search?: string; role?: string | null; state?: string | null }) => void navigate({ search: (was) => readService({ ...was, ...change }), replace: true })
  const [open, setOpen] = useState<Open>()
  const users = usePaged(path('subscriptions', id, 'users'), { search, role, state, indirect: true }, (a: ListSubscriptionUsersResponseJson) => a.users)
  const actions = (u: SubscriptionUserJson): RowAction[] => [
    ...((u.indirect ? can(s.allowed, 'include_user') : can(u.allowed, 'change_user_role')) ? [{ label: t.setRole, onClick: () => setOpen({ what: 'role', user: u }) }] : []),
    ...(can(s.allowed, 'remove_user') ? [{ label: texts.common.remove, danger: true, onClick: () => setOpen({ what: 'remove', user: u }) }] : []),
  ]
  // Removal deletes roles for good, so another filter starts another selection.
  const selection = useSelection(users.rows, (u) => memberItem(u.member), { scope: JSON.stringify([id, search, role, state]), beyondRows: true })
  const close = () => setOpen(undefined)
  const filtered = !!search || !!role || !!state
  if (open?.what === 'retained') return <Retained of={s} onBack={close} />
  return (
    <>
      <RetainedNotice id={id} onOpen={() => setOpen({ what: 'retained' })} />
      <Group mb="sm" justify="space-between">
        <Group gap="xs">
          <SearchField label={texts.common.search} value={search} onChange={(s) => set({ search: s })} />
          <FoldedFilters values={[role, state]}>
            <Select aria-label={t.onlyRole} placeholder={t.onlyRole} clearable value={role ?? null} onChange={(r) => set({ role: r })} data={['owner', 'viewer', 'user'].map((r) => ({ value: r, label: roleLabel(r) }))} w={150} />
            <Select aria-label={texts.company.state} placeholder={texts.company.people.anyState} clearable value={state ?? null} onChange={(v) => set({ state: v })} data={states.map((v) => ({ value: v, label: texts.company.states[v] }))} w={150} />
          </FoldedFilters>
        </Group>
        <Group gap="xs">
          {can(s.allowed, 'create_new_user') && <WriteButton variant="default" onClick={() => setOpen({ what: 'create' })}>{t.create}</WriteButton>}
          {can(s.allowed, 'include_user') && <WriteButton onClick={() => setOpen({ what: 'include' })}>{t.include}</WriteButton>}
        </Group>
      </Group>
      <Selection id={id} filter={{ search, role, state }} total={users.total ?? 0} selection={selection} />
      {users.isPending && <Loading />}
      {users.isError && <Refused error={users.error} what={t.tabs.users} permission="list_users" retry={users.refetch} />}
      {users.isSuccess && users.rows.length === 0 && (filtered
        ? <Empty kind="noMatch" title={t.noMatch} action={<Button variant="default" onClick={() => set({ search: '', role: null, state: null })}>{texts.common.clear}</Button>} />
        : <Empty kind="nothing" title={t.noUsers}>{t.noUsersHint}</Empty>)}
      {users.rows.length > 0 && (
        <DataTable label={t.tabs.users} columns={columns} rows={users.rows} rowKey={(u) => memberKey(u.member)} rowName={(u) => memberName(u.member)}
          total={users.total} hasMore={users.hasNextPage} loadingMore={users.isFetchingNextPage} onMore={users.more} actions={actions}
          {...(can(s.allowed, 'remove_user') ? selection.table : {})} />
      )}
      <Include of={s} opened={open?.what === 'include'} onClose={close} />
      <CreateUser of={s} opened={open?.what === 'create'} onClose={close} />
      <ChangeRole id={id} user={open?.what === 'role' ? open.user : undefined} onClose={close} />
      <RemoveUser id={id} user={open?.what === 'remove' ? open.user : undefined} onClose={close} />
    </>
  )
}
