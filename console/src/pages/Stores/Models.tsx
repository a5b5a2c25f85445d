import { Badge, Button, Group, NavLink, Paper, Stack, Title } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { useModelIds, useRefresh, useStore, type Scope } from '../../api/stores'
import { CopyButton } from '../../components/CopyButton'
import { Empty } from '../../components/Empty'
import { Loading } from '../../components/Loading'
import { When } from '../../components/When'
import { download } from '../../lib/download'
import { optional } from '../../lib/search'
import { texts } from '../../lib/texts'
import { writtenAt } from './model'
import { Command, Failed } from './states'

const t = texts.stores.model
const route = getRouteApi('/shell/workbench/stores/$id')
const keywords = /(^(?:model|type|condition| {2}schema| {2}relations| {4}define)\b| (?:or|and|but not|from|with) )/m

type Props = { scope: Scope; newest: string }

/** Models shows one model as text, and lets people choose the one that all tabs use. */
export function Models({ scope, newest }: Props) {
  const described = useStore(scope.storeId, scope.modelId)
  const text = described.data?.modelText
  return (
    <div className="stores-model">
      <Stack gap="xs">
        {described.isPending && <Loading />}
        <Failed query={described} what={t.reading} />
        {text && (
          <>
            <Group gap="xs">
              <CopyButton value={text}>{t.copy}</CopyButton>
              <CopyButton value={scope.modelId || newest}>{t.copyId}</CopyButton>
              <Button variant="default" size="compact-sm" onClick={() => download('model.fga', text, 'text/plain')}>{t.download}</Button>
            </Group>
            <Paper withBorder component="pre" className="app-pre" tabIndex={0} role="region" aria-label={t.text}>
              {text.split(keywords).map((part, i) => (i % 2 === 1 ? <b key={i}>{part}</b> : part))}
            </Paper>
          </>
        )}
      </Stack>
      <Versions scope={scope} newest={newest} />
    </div>
  )
}

function Versions({ scope, newest }: Props) {
  const navigate = route.useNavigate()
  const ids = useModelIds(scope.storeId, newest)
  const current = scope.modelId || newest
  const choose = (id: string) => void navigate({ search: (old) => optional({ ...old, model: id === newest ? undefined : id }) })
  return (
    <Stack gap="xs" component="section" aria-label={t.versions}>
      <Title order={2} size="h5" lh="26px">{t.versions}</Title>
      {ids.isPending && <Loading rows={2} />}
      {ids.rows.length > 0 && (
        <Paper withBorder p={4} className="app-scroll-low">
          {ids.rows.map((id) => (
            <NavLink key={id} component="button" className="app-rail-link" active={id === current} aria-current={id === current} onClick={() => choose(id)} label={(
              <>
                <Group component="span" gap="xs"><When at={writtenAt(id).toISOString()} />{id === newest && <Badge component="span" size="sm" variant="default">{t.newest}</Badge>}</Group>
                <span className="app-mono">{id}</span>
              </>
            )} />
          ))}
        </Paper>
      )}
      <Failed query={ids} what={t.readingVersions} />
      {ids.hasNextPage && <Button variant="default" loading={ids.isFetchingNextPage} onClick={() => void ids.fetchNextPage()}>{t.older}</Button>}
    </Stack>
  )
}

export function NoModel({ storeId }: { storeId: string }) {
  const refresh = useRefresh(storeId)
  return (
    <Empty kind="nothing" title={t.none} action={<Button variant="default" onClick={() => void refresh()}>{texts.common.refresh}</Button>}>
      {t.noneHint}
      <Command>{`fga model write --file model.fga \\\n  --store-id ${storeId} \\\n  --api-url ${window.location.origin} --api-token KEY`}</Command>
    </Empty>
  )
}
