import { Paper, SimpleGrid, Text, Title } from '@mantine/core'
import type { ListDiagramsResponseJson } from '../../api/gen/pemba/portal/v1/diagrams_pb'
import { path, usePaged } from '../../api/portal/lists'
import { useSubscriptions } from '../../api/portal/subscriptions'
import { Failure } from '../../components/Failure'
import { TextLink } from '../../components/links'
import { texts } from '../../lib/texts'

const t = texts.portal.home
const most = 12

/** Published is what everybody who uses Modeler may read, with a role on a model or without: the last changed. */
export function Published() {
  const modeler = useSubscriptions().data?.subscriptions?.find((s) => s.service === 'SERVICE_MODELER')
  const all = usePaged(path('diagrams'), { order: '-changed' }, (a: ListDiagramsResponseJson) => a.diagrams, !!modeler)
  if (!modeler) return null
  return (
    <section aria-labelledby="home-published">
      <Title order={2} size="h4" mb="sm" id="home-published">{t.published}</Title>
      {all.isError && <Failure error={all.error} what={t.published} retry={all.refetch} />}
      {all.isSuccess && all.rows.length === 0 && <Text size="sm" c="dimmed">{t.nonePublished}</Text>}
      <SimpleGrid cols={{ base: 2, sm: 3 }} spacing="xs">
        {all.rows.slice(0, most).map((d) => (
          <Paper withBorder px="sm" py={8} key={d.id}>
            <TextLink to="/services/$sid/workspaces/$wid" params={{ sid: modeler.id ?? '', wid: d.workspaceId ?? '' }} search={{ tab: 'diagrams' }} size="sm" className="app-quiet" underline="hover">{d.name}</TextLink>
            <Text size="xs" c="dimmed">{d.workspaceName}</Text>
          </Paper>
        ))}
      </SimpleGrid>
    </section>
  )
}
