import { useState } from 'react'
import { Group, Text } from '@mantine/core'
import { post } from '../../api/client'
import type { WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { useMe } from '../../api/me'
import { path, useChange } from '../../api/portal/lists'
import { userName } from '../../api/portal/people'
import { can } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { handOver } from '../../components/portal/HandOver'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'

const t = texts.company.resetPassword

/** ResetPassword gives a user who has forgotten their password a link that sets a new one. */
export function ResetPassword({ of: u }: { of: UserJson }) {
  const [asking, setAsking] = useState(false)
  const reset = useChange(() => post<WrittenJson>(path('users', u.id ?? '', 'reset-password'), {}))
  const own = useMe().person?.id === u.id // one's own is changed under My account
  if (own || !can(u.allowed, 'edit') || u.state === 'USER_STATE_DEACTIVATED') return null
  const name = userName(u)
  const confirm = async () => {
    const { link } = await reset.mutateAsync()
    saved(link ? t.created(name) : t.mailed(name))
    handOver(link, name, u.id)
  }
  return (
    <Group mt="xl">
      <WriteButton variant="default" onClick={() => setAsking(true)}>
        {t.action}
      </WriteButton>
      <Confirm opened={asking} onClose={() => setAsking(false)} title={t.title(name)} action={t.confirm} onConfirm={confirm}>
        <Text size="sm">{t.about}</Text>
      </Confirm>
    </Group>
  )
}
