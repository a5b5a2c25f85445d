import { useEffect, useState } from 'react'
import { Alert, Center, Paper, Stack, Text, Title } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { getRouteApi, useRouter } from '@tanstack/react-router'
import { isApiError } from '../../api/errors'
import { meQuery } from '../../api/me'
import { useFirstRun } from '../../api/portal/account'
import { ButtonLink } from '../../components/links'
import { Loading } from '../../components/Loading'
import { SignInForm } from '../../components/SignInForm'
import { recallAttempt } from '../../lib/signInAttempt'
import { texts } from '../../lib/texts'
import { arrive } from '../../shell/arrive'

const route = getRouteApi('/sign-in')

/** SignIn lets somebody in, and back to where they wanted to go. */
export function SignIn() {
  const { to: asked, failed } = route.useSearch()
  const [retry] = useState(() => (failed ? recallAttempt() : undefined))
  // The server sends a tab to Home if it no longer has the attempt.
  const to = retry && asked === '/console/' ? retry.returnTo : asked
  // Only addresses of the console, and the way back to a service that somebody signs in
  // to: a link to here must not lead elsewhere.
  const service = to?.startsWith('/oidc/continue?') ?? false
  const target = to && (service || to.startsWith('/console/') || to.startsWith('/console?')) ? to : '/console/'
  const router = useRouter()
  const client = useQueryClient()
  const t = texts.common
  const firstRun = useFirstRun(service ? target : undefined)
  const { waiting: empty, companyName, clientName } = firstRun.data ?? {}
  // The first answer decides: a refetch must not replace a form that is being filled in.
  const [keyOnly, setKeyOnly] = useState<boolean>()
  if (keyOnly === undefined && (firstRun.isFetched || firstRun.failureCount > 0)) setKeyOnly(isApiError(firstRun.failureReason, 'UNIMPLEMENTED') || isApiError(firstRun.failureReason, 'NOT_FOUND'))
  useEffect(() => {
    document.title = `${t.session.signIn} · ${t.product}`
  }, [t])
  const done = async () => {
    arrive()
    if (service) {
      window.location.assign(target)
      return
    }
    client.clear()
    await client.fetchQuery(meQuery)
    router.history.push(target)
  }
  return (
    <Center component="main" id="content" mih="100dvh" p="md">
      <Paper withBorder p="xl" radius="lg" w="100%" maw={400} shadow="sm">
        <Stack gap={4} mb="lg" className="app-wrap">
          <Title order={1} size="h2">{companyName ? texts.signIn.title(companyName) : t.session.signIn}</Title>
          <Text c="dimmed">{clientName ? texts.signIn.continueTo(clientName) : t.product}</Text>
        </Stack>
        {empty && <Alert mb="lg" variant="light" color="sea" role="status">{texts.portal.first.none}<ButtonLink to="/first-run" fullWidth mt="sm">{texts.portal.first.begin}</ButtonLink></Alert>}
        {failed === 'outside' && <Alert color="red" role="alert" mb="lg">{t.session.outside}</Alert>}
        {keyOnly !== undefined ? <SignInForm onDone={done} returnTo={target} keyOnly={keyOnly} offerKey={!service} email={retry?.email ?? ''} singleSignOn /> : <Loading rows={2} />}
      </Paper>
    </Center>
  )
}
