import { Badge, Stack, Text } from '@mantine/core'
import type { AuthenticatorJson } from '../../api/gen/pemba/portal/v1/settings_pb'
import { texts } from '../../lib/texts'
import { AgoOrNever } from '../When'

const t = texts.signIn.health

type Props = { of: AuthenticatorJson }

function stateOf(a: AuthenticatorJson): { color: string; word: string; detail?: string; at?: string | undefined } {
  if (!a.enabled) return { color: 'gray', word: texts.settings.authenticators.off }
  if (a.failure) return { color: 'red', word: t.failing, detail: t.lastFailure, at: a.failure.failedAt }
  if (a.signedInAt) return { color: 'green', word: t.working, detail: t.lastSignIn, at: a.signedInAt }
  return { color: 'gray', word: texts.settings.authenticators.on, detail: t.unused }
}

/** ProviderState is green only if a sign-in has shown that the provider works. */
export function ProviderState({ of }: Props) {
  const { color, word, detail, at } = stateOf(of)
  return (
    <Stack gap={2} align="flex-start">
      <Badge variant="light" color={color}>
        {word}
      </Badge>
      {detail && (
        <Text size="xs" c="dimmed">
          {detail} {at && <AgoOrNever at={at} />}
        </Text>
      )}
    </Stack>
  )
}

/** ProviderFailure says when and why a provider last failed. */
export function ProviderFailure({ of: a }: Props) {
  return (
    <Stack gap={2} flex="1 1 260px" className="app-wrap">
      <Text size="sm" fw={600}>
        {t.title(a.name ?? '')}
      </Text>
      <Text size="sm">
        {t.lastFailure} <AgoOrNever at={a.failure?.failedAt} />: {a.failure?.reason}. {t.clears}
      </Text>
    </Stack>
  )
}
