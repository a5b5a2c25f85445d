import { useState } from 'react'
import { Stack, Text } from '@mantine/core'
import { post } from '../../api/client'
import type { MemberJson, SuccessionJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { path, useChange } from '../../api/portal/lists'
import { useDeactivation, userName } from '../../api/portal/people'
import { personName } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { Failure } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { blockedBy, Effects } from '../../components/portal/Effects'
import { withdrawLink } from '../../components/portal/HandOver'
import { noHeir, PickHeir } from '../../components/portal/Successors'
import { plural } from '../../lib/format'
import { texts } from '../../lib/texts'

const t = texts.company

/** heirs are those who own what the workspaces belong to, each once, the manager first. */
const heirs = (of: readonly SuccessionJson[], manager = ''): MemberJson[] =>
  [...new Map(of.flatMap((s) => s.candidates ?? []).map((p) => [p.id ?? '', { user: p.id ?? '', name: personName(p), email: p.email ?? '', active: true }])).values()]
    .sort((a, b) => Number(b.email === manager) - Number(a.email === manager))

/** Deactivate shows what ends and what is kept before somebody is deactivated, and asks who gets what nobody else owns. */
export function Deactivate({ user, onClose }: { user: UserJson | undefined; onClose: () => void }) {
  const [heir, setHeir] = useState(noHeir)
  const preview = useDeactivation(user?.id, heir)
  const deactivate = useChange(() => post(path('users', user?.id ?? '', 'deactivate'), heir))
  const close = () => {
    setHeir(noHeir)
    onClose()
  }
  const confirm = async () => {
    await deactivate.mutateAsync()
    withdrawLink(user?.id)
    saved(t.people.deactivated(userName(user)))
  }
  const alone = preview.data?.successions ?? []
  const owned = alone.reduce((n, s) => n + Number(s.workspaces ?? 0), 0)
  const asks = owned > 0 || heir !== noHeir || preview.data?.allowed === false
  const chosen = owned === 0 || heir.successor !== '' || heir.withoutOwner
  const blocked = chosen || preview.data?.allowed ? blockedBy(preview) : { blocked: t.deactivate.choose }
  return (
    <Confirm opened={!!user} onClose={close} title={t.deactivate.title(userName(user))} action={t.people.deactivate} onConfirm={confirm} {...blocked}>
      <Stack gap="sm">
        <Text size="sm">{t.deactivate.about}</Text>
        {owned > 0 && <Text size="sm" fw={600}>{t.deactivate.owns(userName(user), plural(owned, 'workspace'))}</Text>}
        {asks && <PickHeir candidates={heirs(alone, user?.managerEmail)} value={heir} onChange={setHeir} />}
        {preview.isPending && <Loading rows={2} height={20} />}
        {preview.isError && <Failure error={preview.error} what={texts.portal.effects} retry={preview.refetch} />}
        {preview.data && chosen && <Effects effects={preview.data.effects} />}
      </Stack>
    </Confirm>
  )
}
