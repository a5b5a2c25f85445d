import { useState } from 'react'
import { Radio, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { patch, post } from '../../api/client'
import type { WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { PreviewResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import type { SubscriptionUserJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { path, useChange } from '../../api/portal/lists'
import { useRoleAbout } from '../../api/portal/roles'
import { asMember, can, memberName, roleLabel } from '../../api/portal/words'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { EffectList } from '../../components/portal/Effects'
import { savedWith } from '../../components/portal/HandOver'
import { texts } from '../../lib/texts'

const t = texts.portal.service

/** ChangeRole makes somebody who is included owner, viewer or plain user; begin is the role that it offers. */
export function ChangeRole({ id, user, begin, onClose }: { id: string; user: SubscriptionUserJson | undefined; begin?: string; onClose: () => void }) {
  return (
    <Dialog opened={!!user} onClose={onClose} title={t.setRole}>
      {user && <Form id={id} user={user} begin={begin ?? user.role ?? 'user'} onClose={onClose} />}
    </Dialog>
  )
}

function Form({ id, user, begin, onClose }: { id: string; user: SubscriptionUserJson; begin: string; onClose: () => void }) {
  const roleAbout = useRoleAbout()
  const [role, setRole] = useState(begin)
  const users = path('subscriptions', id, 'users')
  const member = asMember(user.member ?? {})
  const change = useChange(() => (user.indirect ? post<WrittenJson>(users, { members: [member], role, noMail: true }) : patch<WrittenJson>(users, { member, role, presentRole: user.role })))
  const preview = useQuery({
    queryKey: ['role', id, member, role], // not under 'portal', or saving would preview the saved change again
    queryFn: ({ signal }) => post<PreviewResponseJson>(users + ':preview-role', { member, role }, { signal }),
    enabled: !user.indirect && role !== user.role,
    gcTime: 0,
  })
  const submit = async () => {
    savedWith(t.roleChanged(memberName(user.member), roleLabel(role)), await change.mutateAsync())
    onClose()
  }
  const roles = ['user', 'viewer', ...(can(user.allowed, 'set_owner') || user.role === 'owner' ? ['owner'] : [])]
  return (
    <DialogForm onCancel={onClose} onSubmit={() => void submit().catch(() => undefined)} action={texts.common.save} dirty={role !== user.role} ready={role !== user.role} busy={change.isPending}>
      <Radio.Group label={`${texts.portal.role}: ${memberName(user.member)}`} value={role} onChange={setRole}>
        <Stack gap="xs" mt="xs">{roles.map((r) => <Radio key={r} value={r} label={roleLabel(r)} description={roleAbout(r, 'subscription', id)} {...(r === role ? { 'data-autofocus': true } : {})} />)}</Stack>
      </Radio.Group>
      {preview.data?.allowed && !!preview.data.effects?.length && <div><EffectList effects={preview.data.effects} /></div>}
      {preview.isError && <Failure error={preview.error} what={texts.portal.effects} retry={preview.refetch} />}
      {user.indirect && user.groupRole === 'viewer' && <Text size="sm">{texts.removals.staysViewer}</Text>}
      {user.indirect && <Text size="sm">{t.addsDirect}</Text>}
      {change.isError && <Failure error={change.error} what={t.setRole} />}
    </DialogForm>
  )
}
