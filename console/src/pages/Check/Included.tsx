import { useState } from 'react'
import { Text } from '@mantine/core'
import { get, post, query } from '../../api/client'
import { useQuery } from '@tanstack/react-query'
import type { MemberJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { ListSubscriptionUsersResponseJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { path, useChange } from '../../api/portal/lists'
import { useRoleAbout } from '../../api/portal/roles'
import { asMember, memberName, roleLabel } from '../../api/portal/words'
import { Confirm } from '../../components/Confirm'
import { savedWith } from '../../components/portal/HandOver'
import { Returning, useReturning } from '../../components/portal/Returning'
import { texts } from '../../lib/texts'
import { ChangeRole } from '../Service/ChangeRole'
import type { Grant } from './grants'

const t = texts.explanation.mend

/** Included gives somebody a role on a subscription, and includes them first if they are not in it. */
export default function Included({ grant, member, place, onClose }: { grant: Grant; member: MemberJson; place: string; onClose: () => void }) {
  const role = grant.role === 'participant' ? 'user' : grant.role
  const roleAbout = useRoleAbout()
  const found = useQuery({
    queryKey: ['portal', 'included', grant.id, member.user],
    queryFn: async ({ signal }) => ((await get<ListSubscriptionUsersResponseJson>(path('subscriptions', grant.id, 'users') + query({ search: member.email ?? '' }), { signal })).users ?? []).find((u) => u.member?.user === member.user) ?? null,
  })
  const [restoreRoles, setRestoreRoles] = useState(false)
  const at = path('subscriptions', grant.id, 'users')
  const request = { members: [asMember(member)], role, restoreRoles }
  const preview = useReturning(at + ':preview-include', request, found.data === null)
  const include = useChange(() => post<WrittenJson>(at, request))
  if (found.data) return <ChangeRole id={grant.id} user={found.data} begin={role} onClose={onClose} />
  return (
    <Confirm opened={!found.isPending} onClose={onClose} title={t.include(memberName(member), place)} action={texts.common.add} danger={false}
      onConfirm={async () => savedWith(t.included(memberName(member), place), await include.mutateAsync())}>
      <Text size="sm">{roleLabel(role)}: {roleAbout(role, 'subscription', grant.id)}</Text>
      <Returning preview={preview} restore={restoreRoles} onRestore={setRestoreRoles} />
    </Confirm>
  )
}
