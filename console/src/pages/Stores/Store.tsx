import { lazy, Suspense, useState } from 'react'
import { Alert, Button, Group, Tabs } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { InStore } from '../../api/inStore'
import { atLeast, useMe } from '../../api/me'
import { PortalNames } from '../../api/portal/names'
import { useStore } from '../../api/stores'
import { TextLink } from '../../components/links'
import { Loading } from '../../components/Loading'
import { Id } from '../../components/Named'
import { Page, titleOf } from '../../components/Page'
import { WriteButton } from '../../components/WriteButton'
import { optional } from '../../lib/search'
import { texts } from '../../lib/texts'
import { Ask } from './Ask'
import { Changes } from './Changes'
import { example } from './example'
import { Export } from './Export'
import { Import } from './Import'
import { Models, NoModel } from './Models'
import { Failed } from './states'
import { DeleteStore, NameStore } from './StoreDialogs'
import { Tuples } from './Tuples'

const t = texts.stores
const route = getRouteApi('/shell/workbench/stores/$id')
const ModelEditor = lazy(() => import('./ModelEditor'))

/** Store is one store: its models, its tuples, and questions about them. */
export function Store() {
  const { id } = route.useParams()
  return <InStore value={id}><PortalNames value={false}><StorePage key={id} id={id} /></PortalNames></InStore>
}

function StorePage({ id }: { id: string }) {
  const navigate = route.useNavigate()
  const role = useMe().workbench
  const admin = atLeast(role, 'admin')
  const [open, setOpen] = useState<'rename' | 'delete' | 'import' | 'example' | 'export'>()
  const described = useStore(id)
  const { data } = described
  const store = { id, name: data?.name ?? '' }
  const newest = data?.modelId ?? ''
  const close = () => setOpen(undefined)
  return (
    <Page title={titleOf(described, data?.name, t.kind)} trail={<TextLink to="/workbench/stores">{texts.workbench.pages.stores}</TextLink>}
      about={data && <Group gap="xs"><Id of={id} /><span aria-hidden>·</span><span>{t.size(data.tuples ?? '0')}</span></Group>}
      actions={data && (
        <>
          {atLeast(role, 'write') && <WriteButton variant="default" onClick={() => setOpen('import')}>{t.importing.action}</WriteButton>}
          {newest && <Button variant="default" onClick={() => setOpen('export')}>{t.exporting.action}</Button>}
          {admin && <WriteButton variant="default" onClick={() => setOpen('rename')}>{t.rename}</WriteButton>}
          {admin && <WriteButton variant="default" onClick={() => setOpen('delete')}>{t.delete}</WriteButton>}
        </>
      )}>
      {described.isPending && <Loading />}
      <Failed query={described} what={t.readingOne} />
      {data && <Sections storeId={id} newest={newest} text={data.modelText ?? ''} onExample={() => setOpen('example')} />}
      {(open === 'import' || open === 'example') && <Import storeId={id} newest={newest} given={open === 'example' ? example : undefined} onClose={close} />}
      {open === 'export' && <Export storeId={id} onClose={close} />}
      {open === 'rename' && <NameStore store={store} onClose={close} />}
      {open === 'delete' && <DeleteStore store={store} onClose={close} onDeleted={() => void navigate({ to: '/workbench/stores', replace: true })} />}
    </Page>
  )
}

const tabs = ['model', 'tuples', 'check', 'who', 'what', 'changes'] as const
const filters = (tab: string | null) => tab === 'tuples' || tab === 'changes'

function Sections({ storeId, newest, text, onExample }: { storeId: string; newest: string; text: string; onExample: () => void }) {
  const admin = atLeast(useMe().workbench, 'admin')
  const search = route.useSearch()
  const navigate = route.useNavigate()
  const { tab = 'model', model } = search
  const scope = { storeId, modelId: model ?? '' }
  // A question goes along to the other tabs, but does not become a filter, nor the other way round.
  const go = (to: string | null) => {
    if (to !== tab) void navigate({ search: optional({ ...(filters(to) || filters(tab) ? {} : search), model, edit: search.edit, tab: tabs.find((x) => x === to) }) })
  }
  const panel = (x: (typeof tabs)[number]) => {
    if (x === 'tuples') return <Tuples scope={scope} hasModel={newest !== ''} />
    if (x === 'changes') return <Changes />
    if (x === 'model' && search.edit && admin) return <Suspense fallback={<Loading />}><ModelEditor storeId={storeId} newest={newest} text={text} onClose={() => void navigate({ search: {}, replace: true })} /></Suspense>
    if (newest === '') return <NoModel storeId={storeId} onExample={onExample} />
    return x === 'model' ? <Models scope={scope} newest={newest} /> : <Ask kind={x} scope={scope} />
  }
  return (
    <Tabs value={tab} onChange={go} keepMounted={false}>
      <Tabs.List mb="md">{tabs.map((x) => <Tabs.Tab key={x} value={x}>{t.tabs[x]}</Tabs.Tab>)}</Tabs.List>
      {model && model !== newest && (
        <Alert color="yellow" variant="light" role="status" mb="md" py="xs">
          <Group justify="space-between" gap="xs">
            <span className="app-wrap">{t.model.chosen(model)}</span>
            <Button size="compact-sm" variant="default" onClick={() => void navigate({ search: optional({ ...search, model: undefined }) })}>{t.model.useNewest}</Button>
          </Group>
        </Alert>
      )}
      {tabs.map((x) => <Tabs.Panel key={x} value={x}>{panel(x)}</Tabs.Panel>)}
    </Tabs>
  )
}
