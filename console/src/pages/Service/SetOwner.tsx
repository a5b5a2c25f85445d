import { useState } from 'react'
import { useQuery } from '@tanstack/react-query'
import { get, post, query } from '../../api/client'
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { ListSubscriptionUsersResponseJson, SubscriptionJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import type { ListWorkspacesResponseJson, SetOwnerResponseJson, WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { path, useChange } from '../../api/portal/lists'
import { memberName } from '../../api/portal/words'
import { Affected } from '../../components/Affected'
import { saved } from '../../components/Announcer'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { MemberPicker } from '../../components/portal/MemberPicker'
import { plural } from '../../lib/format'
import { someNames, type Item } from '../../lib/items'
import { texts } from '../../lib/texts'

const t = texts.portal.workspace

type Props = { of: SubscriptionJson; chosen: readonly Item[] | undefined; onDone: () => void; onClose: () => void }

export const workspaceItem = (w: WorkspaceJson): Item => ({ id: w.id ?? '', name: w.name ?? '' })

/** SetOwner gives the chosen workspaces an owner; if none is chosen, all that have no active owner. */
export function SetOwner(props: Props) {
  return <Dialog opened onClose={props.onClose} title={t.setOwner}><Form {...props} /></Dialog>
}

/** ownerless lists all workspaces without an active owner, whatever the page's search hides. */
async function ownerless(id: string, signal: AbortSignal): Promise<Item[]> {
  const all: Item[] = []
  let cursor = ''
  do {
    const answer = await get<ListWorkspacesResponseJson>(path('subscriptions', id, 'workspaces') + query({ onlyInactiveOwners: true, 'paging.cursor': cursor, 'paging.size': 1000 }), { signal })
    all.push(...(answer.workspaces ?? []).map(workspaceItem))
    cursor = answer.page?.next ?? ''
  } while (cursor)
  return all
}

function Form({ of: s, chosen, onDone, onClose }: Props) {
  const id = s.id ?? ''
  // Not under 'portal', or saving would empty the list before the dialog closes.
  const found = useQuery({ queryKey: ['ownerless', id], queryFn: ({ signal }) => ownerless(id, signal), enabled: !chosen, gcTime: 0 })
  const items = chosen ?? found.data ?? []
  const which = chosen ? { ids: chosen.map((w) => w.id) } : { withoutOwner: true }
  const [picked, setPicked] = useState<MemberJson[]>([])
  const set = useChange(() => post<SetOwnerResponseJson>(path('subscriptions', id) + '/workspaces:owner', { userId: picked[0]?.user, ...which }))
  const find = async (search: string, signal: AbortSignal) =>
    ((await get<ListSubscriptionUsersResponseJson>(path('subscriptions', id, 'users') + query({ search, indirect: true }), { signal })).users ?? []).flatMap((u) => (u.member?.user && u.member.active ? [u.member] : []))
  const submit = async () => {
    const { workspaces } = await set.mutateAsync()
    // The answer has only a count. If that differs, the server has skipped some or found others.
    const exact = Number(workspaces ?? 0) === items.length
    saved(t.ownerSet(memberName(picked[0]), exact ? someNames(items.map((w) => w.name)) : plural(workspaces ?? 0, 'workspace')))
    onDone()
    onClose()
  }
  return (
    <DialogForm onCancel={onClose} onSubmit={() => void submit().catch(() => undefined)} action={t.setOwner} dirty={picked.length > 0} ready={picked.length > 0 && items.length > 0} busy={set.isPending}>
      {found.isLoading && <Loading rows={2} />}
      {found.isError && <Failure error={found.error} what={t.setOwner} retry={found.refetch} />}
      <Affected title={chosen ? t.chosenAbout(plural(items.length, 'workspace')) : t.setOwnerAbout} items={items} />
      <MemberPicker label={t.newOwner} value={picked} onChange={(m) => setPicked(m.slice(-1))} of={`owners ${id}`} search={find} nobody={texts.portal.noMember} first />
      {set.isError && <Failure error={set.error} what={t.setOwner} />}
    </DialogForm>
  )
}
