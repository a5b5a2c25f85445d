import { useState } from 'react'
import { Button, Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { atLeast, useMe } from '../../api/me'
import { useStores, type Store } from '../../api/stores'
import type { Column } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { TextLink } from '../../components/links'
import { Id } from '../../components/Named'
import { Page } from '../../components/Page'
import { SearchField } from '../../components/SearchField'
import { When } from '../../components/When'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'
import { Command, Rows } from './states'
import { DeleteStore, isName, NameStore } from './StoreDialogs'

const t = texts.stores
const route = getRouteApi('/shell/workbench/stores')

const columns: Column<Store>[] = [
  { id: 'name', header: t.name, width: 'minmax(160px, 2fr)', cell: (s) => <TextLink to="/workbench/stores/$id" params={{ id: s.id }} className="app-quiet" size="sm">{s.name}</TextLink> },
  { id: 'id', header: t.id, width: 'minmax(210px, 1fr)', cell: (s) => <Id of={s.id} /> },
  { id: 'created', header: t.created, width: '200px', cell: (s) => <When at={s.created_at} /> },
]

type Open = { what: 'create' } | { what: 'rename' | 'delete'; store: Store }

/** Stores lists the stores of OpenFGA's API. */
export function Stores() {
  const { name = '' } = route.useSearch()
  const navigate = route.useNavigate()
  const admin = atLeast(useMe().workbench, 'admin')
  const [open, setOpen] = useState<Open>()
  const impossible = name !== '' && !isName(name) // the server would refuse to search for it
  const stores = useStores(impossible ? '' : name)
  const close = () => setOpen(undefined)
  const find = (text: string) => void navigate({ search: text ? { name: text } : {}, replace: true })
  const show = ({ id }: Store) => void navigate({ to: '/workbench/stores/$id', params: { id } })
  const actions = (store: Store) => [
    { label: t.rename, onClick: () => setOpen({ what: 'rename', store }) },
    { label: t.delete, danger: true, onClick: () => setOpen({ what: 'delete', store }) },
  ]
  const empty = name ? <Empty kind="noMatch" title={t.noMatch} action={<Button variant="default" onClick={() => find('')}>{texts.common.clear}</Button>} /> : <NoStores />
  return (
    <Page title={texts.workbench.pages.stores} about={t.about} actions={admin && !stores.isError && <WriteButton onClick={() => setOpen({ what: 'create' })}>{t.create}</WriteButton>}>
      <Stack gap="sm">
        {(name !== '' || stores.isPending || stores.rows.length > 0) && <SearchField label={t.search} value={name} onChange={find} w={320} />}
        <Rows list={stores} what={t.reading} empty={empty} label={texts.workbench.pages.stores} columns={columns} rows={impossible ? [] : stores.rows}
          rowKey={(s) => s.id} rowName={(s) => s.name} onOpen={show} {...(admin ? { actions } : {})} />
      </Stack>
      {open?.what === 'create' && <NameStore onClose={close} onSaved={show} />}
      {open?.what === 'rename' && <NameStore store={open.store} onClose={close} />}
      {open?.what === 'delete' && <DeleteStore store={open.store} onClose={close} />}
    </Page>
  )
}

function NoStores() {
  return (
    <Empty kind="nothing" title={t.none}>
      {t.noneHint}
      <Command>{`fga store create --model model.fga \\\n  --api-url ${window.location.origin} --api-token KEY`}</Command>
      {t.importHint}
      <Command>pemba import openfga --api-url URL</Command>
    </Empty>
  )
}
