import { Text } from '@mantine/core'
import { post } from '../../api/client'
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { path, useChange } from '../../api/portal/lists'
import { asMember, memberName } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { texts } from '../../lib/texts'

const t = texts.explanation.mend

/** Join adds somebody to a group. */
export default function Join({ group, member, place, onClose }: { group: string; member: MemberJson; place: string; onClose: () => void }) {
  const name = memberName(member)
  const add = useChange(() => post(path('groups', group, 'members'), { add: [asMember(member)] }))
  return (
    <Confirm opened onClose={onClose} title={t.include(name, place)} action={t.join} danger={false} onConfirm={async () => { await add.mutateAsync(); saved(t.included(name, place)) }}>
      <Text size="sm">{t.joinEffect(name, place)}</Text>
    </Confirm>
  )
}
