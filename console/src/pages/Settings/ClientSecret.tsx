import { Button, Stack } from '@mantine/core'
import type { SaveClientResponseJson } from '../../api/gen/pemba/portal/v1/settings_pb'
import { Dialog } from '../../components/Dialog'
import { DialogButtons } from '../../components/DialogButtons'
import { Secret } from '../../components/portal/Secret'
import { Terms } from '../../components/Terms'
import { texts } from '../../lib/texts'

const t = texts.settings.clients

/** ClientSecret shows what a portal has to know. Nobody leaves it by mistake: the secret is shown once. */
export function ClientSecret({ made, issuer, onDone }: { made: SaveClientResponseJson | undefined; issuer: string; onDone: () => void }) {
  const name = made?.client?.name ?? ''
  return (
    <Dialog opened={!!made?.secret} title={t.secretTitle(name)} size="lg">
      <Stack>
        <Terms of={[[texts.settings.authenticators.fields.issuer, issuer], [t.id, made?.client?.id]]} />
        <Secret title={t.saved(name)} value={made?.secret ?? ''} />
        <DialogButtons><Button data-autofocus onClick={onDone}>{texts.common.iHaveIt}</Button></DialogButtons>
      </Stack>
    </Dialog>
  )
}
