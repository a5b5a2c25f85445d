import { useState } from 'react'
import { Text } from '@mantine/core'
import { post } from '../../api/client'
import type { MemberJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { path, useChange } from '../../api/portal/lists'
import { asMember, memberName } from '../../api/portal/words'
import { Confirm } from '../../components/Confirm'
import { savedWith } from '../../components/portal/HandOver'
import { Returning, useReturning } from '../../components/portal/Returning'
import { texts } from '../../lib/texts'

const t = texts.explanation.mend

/** Join adds somebody to a group. */
export default function Join({ group, member, place, onClose }: { group: string; member: MemberJson; place: string; onClose: () => void }) {
  const name = memberName(member)
  const [restoreRoles, setRestoreRoles] = useState(false)
  const at = path('groups', group, 'members')
  const request = { add: [asMember(member)], restoreRoles }
  const preview = useReturning(at + '/preview', request, true)
  const add = useChange(() => post<WrittenJson>(at, request))
  return (
    <Confirm opened onClose={onClose} title={t.include(name, place)} action={t.join} danger={false} onConfirm={async () => savedWith(t.included(name, place), await add.mutateAsync())}>
      <Text size="sm">{t.joinEffect(name, place)}</Text>
      <Returning preview={preview} restore={restoreRoles} onRestore={setRestoreRoles} />
    </Confirm>
  )
}
