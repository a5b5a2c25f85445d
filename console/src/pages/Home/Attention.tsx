import { Paper, Text, Title } from '@mantine/core'
import { useQueries } from '@tanstack/react-query'
import { useCluster } from '../../api/cluster'
import { get, query } from '../../api/client'
import type { ListUsersResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import type { SubscriptionJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import type { ListWorkspacesResponseJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { atLeast, may, useMe } from '../../api/me'
import { path, usePaged } from '../../api/portal/lists'
import { useAuthenticators } from '../../api/portal/settings'
import { useSubscriptions } from '../../api/portal/subscriptions'
import { can, serviceName, workspaceNoun } from '../../api/portal/words'
import { Icon } from '../../components/Icon'
import { ButtonLink, TextLink } from '../../components/links'
import { ProviderFailure } from '../../components/portal/ProviderHealth'
import { count, plural } from '../../lib/format'
import { texts } from '../../lib/texts'
import { judge } from '../Cluster/health'

const t = texts.portal.home
const patience = 7 * 24 * 3600 * 1000 // milliseconds in which an invitation should be accepted
const scarce = 0.8 // of the licences in use

function licenseText({ service, licences = 0, licencesUsed = 0 }: SubscriptionJson): string {
  if (licencesUsed > licences) return texts.removals.excess(serviceName(service), plural(licencesUsed - licences, 'license'))
  return t.scarce(serviceName(service), count(licencesUsed), count(licences))
}

/** useOrphans counts the workspaces of each subscription that have no active owner, for a person who can give them one. */
function useOrphans(subscriptions: readonly SubscriptionJson[]) {
  return useQueries({
    queries: subscriptions.filter((s) => can(s.allowed, 'include_user') && Number(s.workspaces ?? 0) > 0).map((s) => ({
      queryKey: ['portal', 'orphans', s.id],
      retry: false,
      queryFn: async ({ signal }: { signal: AbortSignal }) => {
        const { page } = await get<ListWorkspacesResponseJson>(path('subscriptions', s.id ?? '', 'workspaces') + query({ onlyInactiveOwners: true, 'paging.size': 1 }), { signal })
        return { of: s, many: Number(page?.total ?? 0) }
      },
    })),
    combine: (all) => ({ found: all.flatMap((q) => (q.data && q.data.many > 0 ? [q.data] : [])), read: all.every((q) => q.isSuccess) }),
  })
}

/** useFailingProviders lists the identity providers through which sign-in fails, for a person who can mend them. */
export function useFailingProviders() {
  const manages = may(useMe(), 'manage_identity_providers')
  const providers = useAuthenticators(manages)
  return { failing: providers.data?.authenticators?.filter((a) => a.failure) ?? [], read: providers.isSuccess || !manages }
}

/** Attention is what somebody has to look after, each with the button that leads to where it is done. */
export function Attention() {
  const me = useMe()
  const invited = usePaged(path('users'), { state: 'USER_STATE_INVITED', order: 'created' }, (a: ListUsersResponseJson) => a.users, may(me, 'list_users'))
  const services = useSubscriptions()
  const subscriptions = services.data?.subscriptions ?? []
  const late = invited.rows.filter((u) => invited.dataUpdatedAt - new Date(u.createdAt ?? 0).getTime() > patience).length
  const more = late === invited.rows.length && invited.hasNextPage // the oldest come first
  const leaderless = subscriptions.filter((s) => s.noActiveOwner && can(s.allowed, 'set_owner'))
  const full = subscriptions.filter((s) => (s.licences ?? 0) > 0 && (s.licencesUsed ?? 0) >= scarce * (s.licences ?? 0))
  const orphans = useOrphans(subscriptions)
  const { failing, read: providersRead } = useFailingProviders()
  const look = { size: 'xs', variant: 'default' } as const
  const rows = [
    ...leaderless.map((s) => ({ key: 'owner' + s.id, text: t.orphan(serviceName(s.service)), button: <ButtonLink {...look} to="/services/$sid" params={{ sid: s.id ?? '' }} search={{ tab: 'users' }}>{t.chooseOwner}</ButtonLink> })),
    ...orphans.found.map(({ of: s, many }) => ({ key: 'orphans' + s.id, text: t.ownerless(plural(many, workspaceNoun(s.service).one), s.service === 'SERVICE_MODELER' ? '' : serviceName(s.service), many === 1), button: <ButtonLink {...look} to="/services/$sid" params={{ sid: s.id ?? '' }} search={{ tab: 'workspaces', show: 'inactive' }}>{t.giveOwner}</ButtonLink> })),
    ...(late > 0 ? [{ key: 'late', text: t.late(count(late) + (more ? '+' : ''), late === 1), button: <ButtonLink {...look} to="/people" search={{ state: 'USER_STATE_INVITED', order: 'created' }}>{t.seeThem}</ButtonLink> }] : []),
    ...full.map((s) => ({ key: 'licences' + s.id, text: licenseText(s), button: <ButtonLink {...look} to="/services/$sid" params={{ sid: s.id ?? '' }} search={{ tab: 'users' }}>{t.seeUsers}</ButtonLink> })),
  ]
  const operates = atLeast(me.operations, 'read')
  const read = orphans.read && (services.isSuccess || !me.company) && (invited.isSuccess || !may(me, 'list_users')) && providersRead
  const nothing = rows.length === 0 && failing.length === 0
  if (nothing && !operates) return null
  return (
    <section aria-labelledby="home-attention">
      <Title order={2} size="h4" mb="sm" id="home-attention">{t.attention}</Title>
      <Paper withBorder component="ul" className="app-rows">
        {failing.map((a) => (
          <li key={a.id} data-warning>
            <Icon name="warning" size={20} />
            <ProviderFailure of={a} />
            <ButtonLink {...look} to="/settings" search={{ tab: 'authenticators' }}>{texts.signIn.health.review}</ButtonLink>
          </li>
        ))}
        {rows.map((r) => <li key={r.key}><Text size="sm">{r.text}</Text>{r.button}</li>)}
        {operates && <Cluster alone={nothing && read} />}
      </Paper>
    </section>
  )
}

/** Cluster says how the cluster is where it is not well, or that all is where nothing else is to be said. */
function Cluster({ alone }: { alone: boolean }) {
  const status = useCluster().data
  const verdict = status && judge(status)
  if (verdict && verdict.level !== 'good') return <li><Text size="sm">{verdict.sentence}</Text><ButtonLink size="xs" variant="default" to="/ops/cluster">{t.seeCluster}</ButtonLink></li>
  return alone && verdict ? <li><Text size="sm">{t.allWell}</Text></li> : null
}

/** ClusterLine says to operators how the cluster is. */
export function ClusterLine() {
  const status = useCluster().data
  return status ? <Text size="sm"><TextLink to="/ops/cluster" size="sm">{texts.operations.pages.cluster}</TextLink>: {judge(status).sentence}</Text> : null
}
