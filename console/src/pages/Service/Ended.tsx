import { useState } from 'react'
import { Alert, Tabs } from '@mantine/core'
import type { EndedSubscriptionJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import type { ListWorkspacesResponseJson, WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { path, usePaged } from '../../api/portal/lists'
import { personName, workspaceNoun } from '../../api/portal/words'
import { DataTable, type Column } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Failure } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { list } from '../../lib/format'
import { texts } from '../../lib/texts'
import { Share } from '../Workspace/Share'
import { Users } from './Users'

const t = texts.removals.ended

const columns: Column<WorkspaceJson>[] = [
  { id: 'name', header: texts.portal.name, width: 'minmax(170px, 2fr)', cell: (w) => w.name },
  { id: 'owner', header: texts.portal.owner, width: 'minmax(140px, 1.5fr)', cell: (w) => list((w.owners ?? []).map(personName)) },
]

/** Ended lets an administrator lower and remove the roles that resuming a subscription would restore. */
export function Ended({ of: s }: { of: EndedSubscriptionJson }) {
  return (
    <>
      <Alert color="gray" mb="md" title={texts.common.ended} role="status">
        {t.about}
      </Alert>
      <Tabs defaultValue="users" keepMounted={false}>
        <Tabs.List mb="md">
          <Tabs.Tab value="users">{texts.portal.service.tabs.users}</Tabs.Tab>
          <Tabs.Tab value="workspaces">{workspaceNoun(s.service).many}</Tabs.Tab>
        </Tabs.List>
        <Tabs.Panel value="users">
          <Users of={{ id: s.id ?? '', allowed: ['remove_user'] }} />
        </Tabs.Panel>
        <Tabs.Panel value="workspaces">
          <EndedWorkspaces of={s} />
        </Tabs.Panel>
      </Tabs>
    </>
  )
}

function EndedWorkspaces({ of: s }: { of: EndedSubscriptionJson }) {
  const [open, setOpen] = useState<WorkspaceJson>()
  const noun = workspaceNoun(s.service)
  const at = path('subscriptions', s.id ?? '', 'workspaces')
  const all = usePaged(at, { evenIfEnded: true }, (a: ListWorkspacesResponseJson) => a.workspaces)
  if (all.isPending) return <Loading />
  if (all.isError) return <Failure error={all.error} what={noun.many} retry={all.refetch} />
  if (all.rows.length === 0) return <Empty kind="nothing" title={texts.portal.workspace.none(noun.one)} />
  return (
    <>
      <DataTable
        label={noun.many}
        columns={columns}
        rows={all.rows}
        rowKey={(w) => w.id ?? ''}
        rowName={(w) => w.name ?? ''}
        total={all.total}
        hasMore={all.hasNextPage}
        loadingMore={all.isFetchingNextPage}
        onMore={all.more}
        onOpen={setOpen}
        actions={(w) => [{ label: t.reduce, onClick: () => setOpen(w) }]}
      />
      <Share workspace={open} onClose={() => setOpen(undefined)} />
    </>
  )
}
