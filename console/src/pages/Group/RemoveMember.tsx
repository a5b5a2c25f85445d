import { useState } from 'react'
import { Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { MemberJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { PreviewResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { path, useChange } from '../../api/portal/lists'
import { asMember, memberName } from '../../api/portal/words'
import { Confirm } from '../../components/Confirm'
import { Failure } from '../../components/Failure'
import { blockedBy, Effects } from '../../components/portal/Effects'
import { savedWith } from '../../components/portal/HandOver'
import { Successors } from '../../components/portal/Successors'
import { texts } from '../../lib/texts'

const t = texts.company.group

type Props = { group: { id: string; name: string }; member: MemberJson | undefined; action: string; onClose: () => void }

/** RemoveMember shows what a member loses and keeps before they are removed from a group. */
export function RemoveMember({ group, member, action, onClose }: Props) {
  const [successors, setSuccessors] = useState<string[]>([])
  const change = { remove: [asMember(member ?? {})], successors }
  const preview = useQuery({
    queryKey: ['leaving', group.id, change], // not under 'portal', or removing would preview the removal again
    queryFn: ({ signal }) => post<PreviewResponseJson>(path('groups', group.id, 'members', 'preview'), change, { signal }),
    enabled: !!member,
    gcTime: 0,
    // The list of successors keeps the focus while another one is previewed.
    placeholderData: (before) => (successors.length > 0 ? before : undefined),
  })
  const remove = useChange(() => post<WrittenJson>(path('groups', group.id, 'members'), change))
  const confirm = async () => savedWith(t.removed(memberName(member), group.name), await remove.mutateAsync())
  const close = () => {
    setSuccessors([])
    onClose()
  }
  return (
    <Confirm opened={!!member} onClose={close} title={t.removeTitle(memberName(member), group.name)} action={action} onConfirm={confirm} {...blockedBy(preview)}>
      <Stack gap="sm">
        {!preview.data?.effects?.length && <Text size="sm">{t.removeAbout}</Text>}
        {preview.isError && <Failure error={preview.error} what={texts.portal.effects} retry={preview.refetch} />}
        {preview.data && <Effects effects={preview.data.effects} />}
        <Successors of={preview.data?.successions ?? []} value={successors} onChange={setSuccessors} />
      </Stack>
    </Confirm>
  )
}
