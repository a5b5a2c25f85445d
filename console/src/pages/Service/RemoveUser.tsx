import { useState } from 'react'
import { Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { SubscriptionUserJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { path, useChange } from '../../api/portal/lists'
import type { Removal } from '../../api/portal/subscriptions'
import { asMember, memberName } from '../../api/portal/words'
import { Confirm } from '../../components/Confirm'
import { Failure } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { blockedBy, Effects } from '../../components/portal/Effects'
import { savedWith } from '../../components/portal/HandOver'
import { Successors } from '../../components/portal/Successors'
import { list } from '../../lib/format'
import { texts } from '../../lib/texts'

const t = texts.portal.service

type Props = { id: string; user: SubscriptionUserJson | undefined; retained?: boolean; onClose: () => void }

/** RemoveUser shows what somebody loses before they are removed from a subscription. */
export function RemoveUser({ id, user, retained, onClose }: Props) {
  const words = retained ? texts.removals.retained : { removed: t.removed, removeTitle: t.removeTitle, removeAbout: t.removeAbout }
  const [heirs, setHeirs] = useState<string[]>([])
  const successor = heirs[0] ?? ''
  const name = memberName(user?.member)
  const member = user?.member ? asMember(user.member) : undefined
  const preview = useQuery({
    queryKey: ['portal', 'removal', id, member, successor],
    queryFn: ({ signal }) => post<Removal>(path('subscriptions', id) + '/users:preview-remove', { member, successor, directOnly: true }, { signal }),
    enabled: !!user,
    // The list of successors keeps the focus while another one is previewed.
    placeholderData: (before) => (successor ? before : undefined),
  })
  const groups = list((preview.data?.groups ?? []).map(memberName))
  const remains = preview.data?.effects?.some((e) => e.kind === 'role_kept')
  // Unless the dialog said that access stays, the server must refuse a removal that leaves it.
  const remove = useChange(() => post<WrittenJson>(path('subscriptions', id) + '/users:remove', { member, successor, directOnly: groups !== '' }))
  const close = () => {
    setHeirs([])
    onClose()
  }
  const confirm = async () => {
    savedWith(words.removed(name), await remove.mutateAsync())
  }
  return (
    <Confirm opened={!!user} onClose={close} title={words.removeTitle(name)} action={groups ? t.removeDirect : texts.common.remove} onConfirm={confirm} {...blockedBy(preview)}>
      <Stack gap="sm">
        {preview.data?.allowed && (groups || !remains) && <Text size="sm">{groups ? t.removeDirectAbout(groups) : member?.group ? t.removeGroupAbout : words.removeAbout}</Text>}
        {preview.isPending && <Loading rows={2} height={20} />}
        {preview.isError && <Failure error={preview.error} what={texts.portal.effects} retry={preview.refetch} />}
        {preview.data && <Effects effects={preview.data.effects} />}
        <Successors of={preview.data?.successions ?? []} value={heirs} onChange={setHeirs} />
      </Stack>
    </Confirm>
  )
}
