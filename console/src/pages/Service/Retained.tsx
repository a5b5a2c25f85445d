import { useState } from 'react'
import { Alert, Button, Group, Text, Title } from '@mantine/core'
import type { ListRetainedRolesResponseJson, RetainedUserJson, SubscriptionJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { path, usePaged } from '../../api/portal/lists'
import { can, memberKey, memberName, roleLabel } from '../../api/portal/words'
import { DataTable, type Column } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { Who } from '../../components/portal/Who'
import { SearchField } from '../../components/SearchField'
import { list, moment, plural } from '../../lib/format'
import { texts } from '../../lib/texts'
import { RemoveUser } from './RemoveUser'

const t = texts.removals.retained
const named = 3 // roles; the others are counted

const useRetained = (id: string, search?: string) =>
  usePaged(path('subscriptions', id, 'retained-roles'), { search }, (a: ListRetainedRolesResponseJson) => a.users)

function rolesOf(u: RetainedUserJson) {
  const roles = (u.roles ?? []).slice(0, named).map((r) => t.role(roleLabel(r.role), r.workspaceName ?? ''))
  const more = Number(u.roleCount ?? 0) - roles.length
  return list(more > 0 ? [...roles, texts.portal.workspace.more(more)] : roles)
}

const columns: Column<RetainedUserJson>[] = [
  { id: 'who', header: texts.portal.name, width: 'minmax(180px, 2fr)', cell: (u) => <Who member={u.member} strong /> },
  { id: 'roles', header: t.roles, width: 'minmax(180px, 3fr)', cell: (u) => <span className="app-wrap">{rolesOf(u)}</span> },
  { id: 'until', header: t.until, width: '210px', cell: (u) => u.expiresAt && moment(new Date(u.expiresAt)) },
]

/** RetainedNotice counts the users with retained roles, if there are any. */
export function RetainedNotice({ id, onOpen }: { id: string; onOpen: () => void }) {
  const { total } = useRetained(id)
  if (!total) return null
  return (
    <Alert color="gray" mb="sm" p="xs" role="status">
      <Group justify="space-between" gap="xs">
        <Text size="sm">{t.notice(plural(total, 'user'))}</Text>
        <Button size="xs" variant="default" onClick={onOpen}>
          {t.show}
        </Button>
      </Group>
    </Alert>
  )
}

/** Retained lists the users whom a directory has moved out of a subscription, and removes their roles. */
export function Retained({ of: s, onBack }: { of: SubscriptionJson; onBack: () => void }) {
  const id = s.id ?? ''
  const [search, setSearch] = useState<string>()
  const [removing, setRemoving] = useState<RetainedUserJson>()
  const users = useRetained(id, search)
  const actions = (u: RetainedUserJson) =>
    can(s.allowed, 'remove_user') ? [{ label: t.remove, danger: true, onClick: () => setRemoving(u) }] : []
  return (
    <>
      <Title order={2} size="h4">
        {t.title}
      </Title>
      <Text size="sm" mb="sm">
        {t.about}
      </Text>
      <Group mb="sm" justify="space-between">
        <SearchField label={texts.common.search} value={search} onChange={setSearch} />
        <Button variant="default" onClick={onBack}>
          {t.back}
        </Button>
      </Group>
      {users.isPending && <Loading />}
      {users.isError && <Refused error={users.error} what={t.title} permission="list_users" retry={users.refetch} />}
      {users.isSuccess && users.rows.length === 0 && (
        <Empty kind={search ? 'noMatch' : 'nothing'} title={search ? texts.portal.service.noMatch : t.none} />
      )}
      {users.rows.length > 0 && (
        <DataTable
          label={t.title}
          columns={columns}
          rows={users.rows}
          rowKey={(u) => memberKey(u.member)}
          rowName={(u) => memberName(u.member)}
          total={users.total}
          hasMore={users.hasNextPage}
          loadingMore={users.isFetchingNextPage}
          onMore={users.more}
          actions={actions}
        />
      )}
      <RemoveUser id={id} user={removing} retained onClose={() => setRemoving(undefined)} />
    </>
  )
}
