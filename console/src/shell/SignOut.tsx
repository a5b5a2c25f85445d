import { Alert, Button, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { post } from '../api/client'
import { isApiError } from '../api/errors'
import type { SignOutResponseJson } from '../api/gen/pemba/portal/v1/session_pb'
import { leave, tellOtherTabs } from '../api/owner'
import { texts } from '../lib/texts'

const t = texts.common
const patience = 10_000 // milliseconds; a cluster without a leader answers sooner

async function endSession(): Promise<SignOutResponseJson> {
  try {
    return await post<SignOutResponseJson>('/portal/v1/session/end', {}, { signal: AbortSignal.timeout(patience) })
  } catch (e) {
    if (isApiError(e, 'UNAUTHENTICATED')) return {} // there is no session to end
    throw e
  }
}

export const useSignOut = () =>
  useMutation({
    mutationFn: endSession,
    networkMode: 'always', // by default, it would wait for the network in silence
    onSuccess: ({ redirect }) => {
      tellOtherTabs()
      leave(redirect || '/console/sign-in')
    },
  })

/** SignOutFailure is outside the account menu, which may be closed by the time the answer comes. */
export function SignOutFailure({ of }: { of: ReturnType<typeof useSignOut> }) {
  if (!of.isError) return null
  return (
    <div className="app-sign-out-failure">
      <Alert color="red" role="alert" title={t.session.signOutFailed} withCloseButton closeButtonLabel={t.close} onClose={of.reset}>
        <Text size="sm">{t.session.stillSignedIn}</Text>
        <Text size="xs" mt={4} className="app-wrap">
          {isApiError(of.error) ? of.error.message : t.session.noAnswer}
        </Text>
        <Button size="xs" variant="default" mt="xs" onClick={() => of.mutate()}>
          {t.tryAgain}
        </Button>
      </Alert>
    </div>
  )
}
