import { Alert, Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { atLeast, may, useMe } from '../../api/me'
import { Page } from '../../components/Page'
import { texts } from '../../lib/texts'
import { Start } from '../Start'
import { Activity } from './Activity'
import { Attention, ClusterLine, useFailingProviders } from './Attention'
import { Checklist } from './Checklist'
import { Mine } from './Mine'
import { Published } from './Published'
import { Services } from './Services'

const route = getRouteApi('/shell/')

/** Home says what to do, and what somebody may open. Operators without a company go to their pages. */
export function Home() {
  const me = useMe()
  const { expired } = route.useSearch()
  const outage = useFailingProviders().failing.length > 0
  if (!me.person) return <Start />
  const main = (
    <Stack gap="xl" miw={0}>
      {outage && <Attention />}
      {expired && <Alert color="sea" role="status">{texts.signIn.expired}</Alert>}
      {expired && <Services />}
      <Checklist />
      {!outage && <Attention />}
      {!expired && <Services />}
      <Mine />
      <Published />
      {atLeast(me.operations, 'read') && <ClusterLine />}
    </Stack>
  )
  return (
    <Page title={texts.portal.pages.home}>
      {may(me, 'read_audit') ? <div className="app-home">{main}<Stack gap="xl" miw={0}><Activity /></Stack></div> : main}
    </Page>
  )
}
