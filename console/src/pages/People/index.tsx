import { useState } from 'react'
import { Button, Stack } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { getRouteApi, useNavigate } from '@tanstack/react-router'
import { isRefused } from '../../api/errors'
import { may, useMe } from '../../api/me'
import type { ListUsersResponseJson, UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { path, usePaged } from '../../api/portal/lists'
import { everyone, userName, type Filter } from '../../api/portal/people'
import { DataTable, useSelection } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Failure, Refused } from '../../components/Failure'
import { ButtonLink } from '../../components/links'
import { Loading } from '../../components/Loading'
import { Page } from '../../components/Page'
import { SelectionBar } from '../../components/SelectionBar'
import { WriteButton } from '../../components/WriteButton'
import type { Item } from '../../lib/items'
import { texts } from '../../lib/texts'
import { AddPerson } from './AddPerson'
import { Bulk } from './Bulk'
import { BulkActions } from './BulkActions'
import { columnsFor } from './columns'
import { Deactivate } from './Deactivate'
import { EditPerson } from './EditPerson'
import { Export } from './Export'
import { readFilter } from './filter'
import { Filters } from './Filters'
import { InvitePeople } from './InvitePeople'
import { targets, type Targets, type What } from './targets'
import { useActions } from './useActions'

const t = texts.company
const route = getRouteApi('/shell/people')

/** People is everyone who is registered in the company. */
export function People() {
  const me = useMe()
  const filter: Filter = route.useSearch()
  const navigate = route.useNavigate()
  const [adding, setAdding] = useState(false)
  const [inviting, setInviting] = useState(false)
  const users = usePaged(path('users'), { ...filter, indirect: true }, (a: ListUsersResponseJson) => a.users)
  const set = (change: Filter) => void navigate({ search: (was) => readFilter({ ...was, ...change }), replace: true })
  const filtered = Object.entries(filter).some(([k, v]) => k !== 'order' && v !== undefined)
  return (
    <Page title={t.pages.people} about={users.total === undefined ? t.people.about : filtered ? t.people.filtered(users.total) : `${t.people.about} ${t.people.count(users.total)}.`}
      actions={(
        <>
          {may(me, 'view_users_by_role') && <ButtonLink to="/roles" variant="subtle">{t.pages.roles}</ButtonLink>}
          {may(me, 'list_users') && <Export filter={filter} />}
          {may(me, 'create_user') && <ButtonLink to="/people/import" variant="default">{t.people.import}</ButtonLink>}
          {may(me, 'create_user') && <WriteButton variant="default" onClick={() => setAdding(true)}>{t.people.add}</WriteButton>}
          {may(me, 'create_user') && <WriteButton onClick={() => setInviting(true)}>{texts.invite.button}</WriteButton>}
        </>
      )}>
      <Stack gap="sm">
        {!isRefused(users.error) && <Filters value={filter} onChange={set} />}
        {users.isPending && <Loading rows={10} height={44} />}
        {users.isError && <Refused error={users.error} what={t.people.reading} permission="list_users" retry={users.refetch} />}
        {users.isSuccess && users.rows.length === 0 && <NoPeople filtered={filtered} onClear={() => void navigate({ search: {}, replace: true })} />}
        <List users={users} filter={filter} onOrder={(order) => set({ order })} />
      </Stack>
      <AddPerson opened={adding} onClose={() => setAdding(false)} />
      <InvitePeople opened={inviting} onClose={() => setInviting(false)} />
    </Page>
  )
}

function NoPeople({ filtered, onClear }: { filtered: boolean; onClear: () => void }) {
  if (!filtered) return <Empty kind="nothing" title={t.people.none}>{t.people.noneHint}</Empty>
  return <Empty kind="noMatch" title={t.people.noMatch} action={<Button variant="default" onClick={onClear}>{texts.common.clear}</Button>} />
}

type Users = ReturnType<typeof usePaged<ListUsersResponseJson, UserJson>>
const item = (u: UserJson): Item => ({ id: u.id ?? '', name: userName(u), detail: u.email })

/** List stays mounted without rows, so that the selection outlasts a search that finds nobody. */
function List({ users, filter, onOrder }: { users: Users; filter: Filter; onOrder: (order: string) => void }) {
  const me = useMe()
  const go = useNavigate()
  const selection = useSelection(users.rows, item, { beyondRows: true })
  const [doing, setDoing] = useState<{ what: What; selected: readonly UserJson[] } & Targets>()
  const row = useActions()
  const all = useMutation({ mutationFn: () => everyone(filter, new AbortController().signal), onSuccess: selection.replace })
  const reselect = (rest: readonly Item[]) => {
    const ids = new Set(rest.map((i) => i.id))
    if (doing && ids.size > 0) selection.replace(doing.selected.filter((u) => ids.has(u.id ?? '')))
  }
  const open = (u: UserJson) => void go({ to: '/people/$id', params: { id: u.id ?? '' } })
  return (
    <>
      {row.failure && <Failure {...row.failure} />}
      {all.isError && <Failure error={all.error} what={t.bulk.collecting} retry={() => all.mutate()} />}
      <SelectionBar label={t.bulk.label} of={selection} all={{ total: users.total ?? users.rows.length, loading: all.isPending, onClick: () => all.mutate() }}>
        <BulkActions users={selection.rows} onDo={(what) => setDoing({ what, selected: selection.rows, ...targets(what, selection, me.person?.id) })} />
      </SelectionBar>
      {users.rows.length > 0 && (
        <DataTable label={t.pages.people} columns={columnsFor(filter.service)} rows={users.rows} rowKey={(u) => u.id ?? ''} rowName={userName}
          total={users.total} hasMore={users.hasNextPage} loadingMore={users.isFetchingNextPage} onMore={users.more}
          {...selection.table} onOpen={open} actions={(u) => row.actions(u, () => open(u))} order={filter.order ?? 'name'} onOrder={onOrder} />
      )}
      {doing && <Bulk {...doing} onStart={selection.clear} onEnd={reselect} onClose={() => setDoing(undefined)} />}
      <EditPerson user={row.edited} onClose={row.close} />
      <Deactivate user={row.deactivated} onClose={row.close} />
    </>
  )
}
