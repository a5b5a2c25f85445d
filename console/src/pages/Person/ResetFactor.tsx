import { useState } from 'react'
import { Group, Text } from '@mantine/core'
import { post } from '../../api/client'
import type { UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { path, useChange } from '../../api/portal/lists'
import { userName } from '../../api/portal/people'
import { can } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'

const t = texts.factor

/** ResetFactor helps who has lost the second factor. */
export function ResetFactor({ of: u }: { of: UserJson }) {
  const [asking, setAsking] = useState(false)
  const reset = useChange(() => post(path('users', u.id ?? '', 'factors', 'reset'), {}))
  if (!can(u.allowed, 'edit')) return null
  return (
    <Group mt="sm">
      <WriteButton variant="default" onClick={() => setAsking(true)}>{t.reset}</WriteButton>
      <Confirm opened={asking} onClose={() => setAsking(false)} title={t.resetTitle(userName(u))} action={t.reset} onConfirm={async () => { await reset.mutateAsync(); saved(t.resetDone) }}>
        <Text size="sm">{t.resetAbout}</Text>
      </Confirm>
    </Group>
  )
}
