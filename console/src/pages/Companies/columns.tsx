import { Badge, Group, Text } from '@mantine/core'
import type { CompanyJson } from '../../api/gen/pemba/portal/v1/operator_pb'
import { serviceName } from '../../api/portal/words'
import type { Column } from '../../components/DataTable'
import { AgoOrNever } from '../../components/When'
import { count } from '../../lib/format'
import { texts } from '../../lib/texts'

const t = texts.companies

function Licences({ of: { subscriptions = [] } }: { of: CompanyJson }) {
  if (subscriptions.length === 0) return <Text size="sm" c="dimmed">{t.noSubscriptions}</Text>
  return subscriptions.map(({ id, service, endedAt, licences = 0, licencesUsed = 0 }) => (
    <Group key={id} gap="xs" maw={300}>
      <Text size="sm" mr="auto">{serviceName(service)}</Text>
      {endedAt && <Badge size="sm" variant="light" color="gray">{t.ended}</Badge>}
      {!endedAt && licencesUsed > licences && <Badge size="sm" variant="light" color="red">{texts.removals.over(count(licencesUsed - licences))}</Badge>}
      {!endedAt && licencesUsed === licences && <Badge size="sm" variant="light" color="yellow">{t.full}</Badge>}
      <Text size="sm">{t.usage(count(licencesUsed), count(licences))}</Text>
    </Group>
  ))
}

export const columns: Column<CompanyJson>[] = [
  { id: 'name', header: texts.company.name, width: 'minmax(160px, 1fr)', cell: (c) => <><bdi className="app-named-name">{c.name}</bdi><Text size="xs" c="dimmed">{c.id}</Text></> },
  { id: 'users', phone: 'labeled', header: t.users, width: '100px', cell: (c) => count(c.users ?? 0) },
  { id: 'licences', header: t.subscriptions, width: 'minmax(260px, 1.4fr)', cell: (c) => <Licences of={c} /> },
  { id: 'created', header: texts.company.created, width: '140px', cell: (c) => <AgoOrNever at={c.createdAt} /> },
]
