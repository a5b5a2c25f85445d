import { Button, Stack, Text } from '@mantine/core'
import { texts } from '../../lib/texts'
import { DialogButtons } from '../DialogButtons'
import { Secret } from '../portal/Secret'

const t = texts.factor

/** RecoveryCodes shows codes that let one in once each without the factor. */
export function RecoveryCodes({ codes, onDone }: { codes: readonly string[]; onDone: () => unknown }) {
  return (
    <Stack>
      <Text size="sm">{t.recoveryAbout}</Text>
      {codes.length > 0 && <Secret title={t.recovery} value={codes.join('\n')} />}
      <DialogButtons><Button onClick={onDone}>{texts.common.iHaveIt}</Button></DialogButtons>
    </Stack>
  )
}
