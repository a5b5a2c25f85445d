import { useState } from 'react'
import { Button, Stack, Text } from '@mantine/core'
import { texts } from '../../lib/texts'
import { DialogButtons } from '../DialogButtons'
import { Secret } from '../portal/Secret'

const t = texts.factor

/** RecoveryCodes shows codes that let one in once each without the factor. */
export function RecoveryCodes({ codes, onDone }: { codes: readonly string[]; onDone: () => unknown }) {
  const [noted, setNoted] = useState(false)
  const done = () => {
    setNoted(true)
    onDone()
  }
  return (
    <Stack>
      <Text size="sm">{t.recoveryAbout}</Text>
      {codes.length > 0 && <Secret title={t.recovery} value={codes.join('\n')} noted={noted} />}
      <DialogButtons><Button onClick={done}>{texts.common.iHaveIt}</Button></DialogButtons>
    </Stack>
  )
}
