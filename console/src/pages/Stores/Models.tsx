import { lazy, Suspense, useState } from 'react'
import { Badge, Button, Group, NavLink, Paper, Stack, Title } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { atLeast, useMe } from '../../api/me'
import { useModelIds, useRefresh, useStore, type Scope } from '../../api/stores'
import { CopyButton } from '../../components/CopyButton'
import { Empty } from '../../components/Empty'
import { Loading } from '../../components/Loading'
import { Views } from '../../components/Views'
import { When } from '../../components/When'
import { WriteButton } from '../../components/WriteButton'
import { download } from '../../lib/download'
import { optional } from '../../lib/search'
import { texts } from '../../lib/texts'
import { keptDraft } from '../Schema/kept'
import { useDraftKey } from './draft'
import { writtenAt } from './model'
import { Command, Failed } from './states'

const t = texts.stores.model
const route = getRouteApi('/shell/workbench/stores/$id')
const ModelDiagram = lazy(() => import('./ModelDiagram'))
const keywords = /(^(?:model|type|condition| {2}schema| {2}relations| {4}define)\b| (?:or|and|but not|from|with) )/m

type Props = { scope: Scope; newest: string }

/** Models shows one model as text or as a diagram, and lets people choose the one that all tabs use. */
export function Models({ scope, newest }: Props) {
  const described = useStore(scope.storeId, scope.modelId)
  const admin = atLeast(useMe().workbench, 'admin')
  const [view, setView] = useState<'text' | 'diagram'>('text')
  const text = described.data?.modelText
  return (
    <div className="stores-model">
      <Stack gap="xs">
        {described.isPending && <Loading />}
        <Failed query={described} what={t.reading} />
        {text && (
          <>
            <Group gap="xs">
              <Views of={['text', 'diagram']} labels={texts.pictures.schema.views} value={view} onChange={setView} />
              <CopyButton value={text}>{t.copy}</CopyButton>
              <CopyButton value={scope.modelId || newest}>{t.copyId}</CopyButton>
              <Button variant="default" size="compact-sm" onClick={() => download('model.fga', text, 'text/plain')}>{t.download}</Button>
              {admin && (scope.modelId || newest) === newest && <Group ml="auto"><Edit storeId={scope.storeId} label={t.edit} /></Group>}
            </Group>
            {view === 'diagram' ? <Suspense fallback={<Loading />}><ModelDiagram key={text} text={text} /></Suspense> : (
              <Paper withBorder component="pre" className="app-pre" tabIndex={0} role="region" aria-label={t.text}>
                {text.split(keywords).map((part, i) => (i % 2 === 1 ? <b key={i}>{part}</b> : part))}
              </Paper>
            )}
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
      <Title order={2} size="h5" lh="36px">{t.versions}</Title>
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

function Edit({ storeId, label }: { storeId: string; label: string }) {
  const navigate = route.useNavigate()
  const drafted = keptDraft(useDraftKey(storeId))
  return <Button onClick={() => void navigate({ search: { edit: true } })}>{drafted ? t.resume : label}</Button>
}

export function NoModel({ storeId, onExample }: { storeId: string; onExample: () => void }) {
  const refresh = useRefresh(storeId)
  const admin = atLeast(useMe().workbench, 'admin')
  return (
    <Empty kind="nothing" title={t.none} action={(
      <Group gap="xs" justify="center">
        {admin && <><Edit storeId={storeId} label={t.write} /><WriteButton variant="default" onClick={onExample}>{t.example}</WriteButton></>}
        <Button variant="default" onClick={() => void refresh()}>{texts.common.refresh}</Button>
      </Group>
    )}>
      {t.noneHint}
      <Command>{`fga model write --file model.fga \\\n  --store-id ${storeId} \\\n  --api-url ${window.location.origin} --api-token KEY`}</Command>
    </Empty>
  )
}
