import { Badge, Group, Paper, Progress, Text, Title } from '@mantine/core'
import type { EndedSubscriptionJson, SubscriptionJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { may, useMe } from '../../api/me'
import { useSubscriptions } from '../../api/portal/subscriptions'
import { personName, roleLabel, serviceIcon, serviceName, workspaceNoun } from '../../api/portal/words'
import { Empty } from '../../components/Empty'
import { Failure } from '../../components/Failure'
import { Icon } from '../../components/Icon'
import { TextLink } from '../../components/links'
import { Loading } from '../../components/Loading'
import { PortalLink } from '../../components/portal/PortalLink'
import { count, list, moment, plural } from '../../lib/format'
import { texts } from '../../lib/texts'

const t = texts.portal.home

/** Services has a row for each subscription that one may open, or could open until it ended. */
export function Services() {
  const all = useSubscriptions()
  const { subscriptions = [], ended = [] } = all.data ?? {}
  const rows = [...subscriptions.map((s) => <Line key={s.id} of={s} />), ...ended.map((s) => <EndedLine key={s.id} of={s} />)]
  return (
    <section aria-labelledby="home-services">
      <Title order={2} size="h4" mb="sm" id="home-services">{t.services}</Title>
      {all.isPending && <Loading rows={2} height={120} />}
      {all.isError && <Failure error={all.error} what={t.services} retry={all.refetch} />}
      {all.data && (rows.length > 0
        ? <Paper withBorder component="ul" className="app-rows">{rows}</Paper>
        : <Empty kind="nothing" title={t.noService}>{all.data.administrators?.length ? t.ask(list(all.data.administrators.map(personName))) : ''}</Empty>)}
    </section>
  )
}

function Line({ of: s }: { of: SubscriptionJson }) {
  const used = s.licencesUsed ?? 0
  const bought = s.licences ?? 0
  return (
    <li>
      <span className="app-initials" aria-hidden><Icon name={serviceIcon(s.service)} size={16} /></span>
      <div className="app-home-service">
        <Group gap="xs">
          <TextLink to="/services/$sid" params={{ sid: s.id ?? '' }} className="app-quiet" size="sm">{serviceName(s.service)}</TextLink>
          {s.noActiveOwner && <Badge color="yellow" variant="light">{t.noOwner}</Badge>}
        </Group>
        <Text size="xs" c="dimmed">{t.role(roleLabel(s.role))}</Text>
        <PortalLink url={s.portalUrl} service={s.service} size="xs" />
      </div>
      <Text size="sm" className="app-home-counts">{plural(s.users ?? 0, 'user')}, {plural(s.workspaces ?? 0, workspaceNoun(s.service).one)}</Text>
      {bought > 0 && (
        <div className="app-home-licences">
          <Progress value={(100 * used) / bought} aria-label={t.licences(count(used), count(bought))} size="sm" />
          <Text size="xs" c="dimmed" mt={2}>{t.licences(count(used), count(bought))}</Text>
        </div>
      )}
    </li>
  )
}

function EndedLine({ of: s }: { of: EndedSubscriptionJson }) {
  const administers = may(useMe(), 'include_administrator')
  return (
    <li>
      <span className="app-initials" aria-hidden><Icon name={serviceIcon(s.service)} size={16} /></span>
      <div className="app-home-service">
        <Group gap="xs">
          <Text size="sm">{serviceName(s.service)}</Text>
          <Badge color="gray" variant="light">{t.ended}</Badge>
        </Group>
        <Text size="xs" c="dimmed">{t.endedAt(moment(new Date(s.endedAt ?? 0)))} {texts.common.endedHint}</Text>
        {administers && <TextLink to="/services/$sid" params={{ sid: s.id ?? '' }} size="xs">{texts.removals.ended.reduce}</TextLink>}
      </div>
    </li>
  )
}
