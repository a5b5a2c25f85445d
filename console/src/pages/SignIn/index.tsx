import { useEffect, useState } from 'react'
import { Alert, Center, Paper, Stack, Text, Title } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { getRouteApi, useRouter } from '@tanstack/react-router'
import { isApiError } from '../../api/errors'
import { meQuery } from '../../api/me'
import { useFirstRun } from '../../api/portal/account'
import { satisfiesService, sessionOwner, useSignedIn } from '../../api/signedIn'
import { ButtonLink } from '../../components/links'
import { Loading } from '../../components/Loading'
import { dropsCookie, PlainHttp } from '../../components/PlainHttp'
import { SignInForm } from '../../components/SignInForm'
import { recallAttempt } from '../../lib/signInAttempt'
import { texts } from '../../lib/texts'
import { arrive } from '../../shell/arrive'
import { mayContinue } from './loop'

const route = getRouteApi('/sign-in')

/** SignIn lets somebody in, and back to where they wanted to go. It continues by itself if the browser's session suffices. */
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
  // A service's request can be answered only once, so the tab must not leave twice.
  const [leaving, setLeaving] = useState(false)
  // The page replaces itself in the history: Back would otherwise lead forward again.
  const done = async () => {
    arrive()
    if (service) {
      setLeaving(true)
      window.location.replace(target)
      return
    }
    client.clear()
    try {
      await client.fetchQuery(meQuery)
    } catch (e) {
      throw isApiError(e, 'UNAUTHENTICATED') && dropsCookie() ? new Error(texts.signIn.plainHttp.dropped) : e
    }
    router.history.replace(target)
  }
  const checked = useSignedIn(
    async () => (service ? satisfiesService(target) : (await sessionOwner()) !== undefined),
    async (shownAgain) => {
      if (failed) return // the session may be another account's, and the failure must be seen
      if (!leaving && (shownAgain || mayContinue(target))) await done()
    },
  )
  return (
    <Center component="main" id="content" mih="100dvh" p="md">
      <Paper withBorder p="xl" radius="lg" w="100%" maw={400} shadow="sm">
        <Stack gap={4} mb="lg" className="app-wrap">
          <Title order={1} size="h2">{companyName ? texts.signIn.title(companyName) : t.session.signIn}</Title>
          <Text c="dimmed">{clientName ? texts.signIn.continueTo(clientName) : t.product}</Text>
        </Stack>
        <PlainHttp />
        {empty && <Alert mb="lg" variant="light" color="sea" role="status">{texts.portal.first.none}<ButtonLink to="/first-run" fullWidth mt="sm">{texts.portal.first.begin}</ButtonLink></Alert>}
        {failed === 'outside' && <Alert color="red" role="alert" mb="lg">{t.session.outside}</Alert>}
        {keyOnly !== undefined && checked && !leaving ? <SignInForm onDone={done} returnTo={target} keyOnly={keyOnly} offerKey={!service} email={retry?.email ?? ''} singleSignOn /> : <Loading rows={2} />}
      </Paper>
    </Center>
  )
}
