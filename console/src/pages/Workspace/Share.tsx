import { useState } from 'react'
import { Alert, Select, SimpleGrid, Text, Textarea } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import { isConflict } from '../../api/errors'
import type { MemberJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { ListAccessResponseJson, WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { useMe } from '../../api/me'
import { path, useChange } from '../../api/portal/lists'
import { searchCandidates, useAccess } from '../../api/portal/workspaces'
import { can, memberKey, memberName, roleLabel } from '../../api/portal/words'
import { CopyButton } from '../../components/CopyButton'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure, Refused } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { Conflict } from '../../components/Outcome'
import { granted } from '../../components/portal/HandOver'
import { MemberPicker } from '../../components/portal/MemberPicker'
import { someNames } from '../../lib/items'
import { texts } from '../../lib/texts'
import { changes, grant, hasAtLeast, plan, roleChanges, savedText, type Pending } from './access'
import { Inherited, Present, roleOption } from './Present'
import { RoleAbout, WorkspaceKind } from './RoleAbout'
import { SharePreview } from './SharePreview'

const t = texts.portal.share

/** Begin is a change that the dialog opens with. */
type Begin = { member: MemberJson; role: string } | undefined

/** Share says who may do what on a workspace, and changes it in one transaction. */
export function Share({ workspace, begin, onClose }: { workspace: WorkspaceJson | undefined; begin?: Begin; onClose: () => void }) {
  return (
    <Dialog opened={!!workspace} onClose={onClose} title={t.title(workspace?.name ?? '')} size="lg">
      {workspace && <WorkspaceKind value={workspace.kind ?? ''}><Body workspace={workspace} begin={begin} onClose={onClose} /></WorkspaceKind>}
    </Dialog>
  )
}

function Body({ workspace, begin, onClose }: { workspace: WorkspaceJson; begin: Begin; onClose: () => void }) {
  const access = useAccess(workspace.id ?? '')
  const outside = useOutside(workspace.id ?? '', begin?.member)
  const loading = access.isPending || outside.isLoading
  return (
    // Holds the focus until the field exists: on Close, a typed space would close the dialog.
    <div tabIndex={-1} data-autofocus={loading || undefined} style={{ outline: 'none' }}>
      {loading && <Loading />}
      {!loading && access.isError && <Refused error={access.error} what={t.present} permission="read" retry={access.refetch} />}
      {!loading && access.isSuccess && <Form workspace={workspace} access={access.data} begin={begin} outside={outside.data ?? []} onReload={() => void access.refetch()} onClose={onClose} />}
    </div>
  )
}

/** useOutside tells whether somebody has to be included in the subscription first: then it has their key. */
const useOutside = (id: string, member: MemberJson | undefined) =>
  useQuery({
    queryKey: ['portal', 'outside', id, member?.user],
    queryFn: async ({ signal }) => ((await searchCandidates(id, member?.email ?? '', signal)).outside ?? []).map(memberKey).filter((k) => k === memberKey(member)),
    enabled: !!member?.email,
  })

type FormProps = { workspace: WorkspaceJson; access: ListAccessResponseJson; begin: Begin; outside: readonly string[]; onReload: () => void; onClose: () => void }

function Form({ workspace, access, begin, outside: first, onReload, onClose }: FormProps) {
  const id = workspace.id ?? ''
  const roles = access.roles ?? []
  const shares = can(access.allowed, 'share')
  const findsOutsiders = useMe().services.some((s) => s.id === workspace.subscriptionId && s.permissions.includes('include_user'))
  const [picked, setPicked] = useState<MemberJson[]>([])
  const [role, setRole] = useState(roles.find((r) => r !== 'owner') ?? roles[0] ?? '')
  const [message, setMessage] = useState('')
  const [restoreRoles, setRestoreRoles] = useState(false)
  // A colleague who is not in the subscription yet is included with the role. That takes picking them:
  // lowering a retained role in the list includes nobody. The retained role of somebody who joins does not count.
  const [outsiders, setOutsiders] = useState<ReadonlySet<string>>(new Set(first))
  const [added, setAdded] = useState<ReadonlySet<string>>(new Set(first))
  const joining = new Set([...added, ...picked.map(memberKey).filter((key) => outsiders.has(key))])
  const entries = (access.entries ?? []).filter((e) => !joining.has(memberKey(e.member)))
  const [pending, setPending] = useState<Pending>(() => (begin && roles.includes(begin.role) ? plan(new Map(), entries, begin.member, begin.role) : new Map()))
  const save = useChange((all: Pending) => post<WrittenJson>(path('workspaces', id, 'access'), { changes: changes(all, entries, joining), message, restoreRoles }))
  // A person who is picked is saved, too, so the list shows them at once, and can give them a role of their own.
  const all = grant(pending, entries, picked, role)
  const unchanged = picked.filter((m) => hasAtLeast(pending, entries, m, role)).map(memberName)
  const find = async (search: string, signal: AbortSignal) => {
    const found = await searchCandidates(id, search, signal)
    const outside = found.outside ?? []
    if (outside.length > 0) setOutsiders((were) => new Set([...were, ...outside.map(memberKey)]))
    return [...(found.members ?? []), ...outside]
  }
  const submit = async () => {
    granted(savedText(all, entries), await save.mutateAsync(all))
    onClose()
  }
  const set = (m: MemberJson, to: string) => {
    setPending(plan(pending, entries, m, to))
    if (!to) setAdded(new Set([...added].filter((key) => key !== memberKey(m))))
    else if (joining.has(memberKey(m))) setAdded(new Set([...added, memberKey(m)]))
    setPicked(picked.filter((p) => memberKey(p) !== memberKey(m))) // or the picker's role would override this choice
  }
  const summary = all.size > 0 && <SharePreview workspace={workspace} changes={changes(all, entries, joining)} described={roleChanges(all, entries)} restore={restoreRoles} onRestore={setRestoreRoles} />
  return (
    <DialogForm summary={summary} onSubmit={() => void submit().catch(() => undefined)} onCancel={onClose} action={t.save} dirty={all.size > 0} ready={all.size > 0} busy={save.isPending} aside={<CopyButton variant="subtle" size="sm" value={`${window.location.origin}/console/services/${workspace.subscriptionId}/workspaces/${id}`}>{t.copy}</CopyButton>}>
      {roles.length === 0 && <Alert color="gray">{t.noRights}</Alert>}
      {shares && (
        <>
          <MemberPicker label={t.who} value={picked} onChange={setPicked} of={`candidates ${id}`} search={find} description={texts.removals.paste.hint} first note={(m) => (outsiders.has(memberKey(m)) ? t.outside : '')} nobody={findsOutsiders ? undefined : t.onlyMembers} />
          <SimpleGrid cols={{ base: 1, xs: 2 }} verticalSpacing="xs">
            <Select renderOption={roleOption} label={picked.length > 0 ? t.roleOfAll : t.role} value={role} onChange={(r) => setRole(r ?? role)} allowDeselect={false} data={roles.map((r) => ({ value: r, label: roleLabel(r) }))} description={<RoleAbout role={role} />} inputWrapperOrder={['label', 'input', 'description']} />
            <Textarea autosize minRows={1} maxRows={6} label={t.notify} value={message} maxLength={500} onChange={(e) => setMessage(e.currentTarget.value)} />
          </SimpleGrid>
          {unchanged.length > 0 && <Text size="sm" role="status">{texts.removals.notLowered(someNames(unchanged), unchanged.length)}</Text>}
        </>
      )}
      <Present entries={entries} pending={all} roles={roles} onSet={set} />
      <Inherited entries={access.inherited ?? []} />
      {isConflict(save.error) && <Conflict onReload={() => { setPending(new Map()); setAdded(new Set()); save.reset(); onReload() }}>{save.error instanceof Error ? save.error.message : ''}</Conflict>}
      {save.isError && !isConflict(save.error) && <Failure error={save.error} what={t.save} />}
    </DialogForm>
  )
}
