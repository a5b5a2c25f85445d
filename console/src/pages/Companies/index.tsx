import { useState } from 'react'
import { Button, Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { isRefused } from '../../api/errors'
import type { CompanyJson, ListCompaniesResponseJson } from '../../api/gen/pemba/portal/v1/operator_pb'
import { atLeast, useMe } from '../../api/me'
import { path, usePaged } from '../../api/portal/lists'
import { allServices } from '../../api/portal/words'
import { DataTable, type RowAction } from '../../components/DataTable'
import { Dialog } from '../../components/Dialog'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { Page } from '../../components/Page'
import { SearchField } from '../../components/SearchField'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'
import { columns } from './columns'
import { eligible, EndOrResume, transitions, type Transition } from './EndOrResume'
import { AddSubscription, ChangeLicences, CreateCompany } from './forms'

const t = texts.companies
const route = getRouteApi('/shell/ops/companies')

type Open = { what: 'create'; company?: never } | { what: 'subscribe' | 'licences' | Transition; company: CompanyJson }

/** Companies lets operators manage companies and their licences. Observers can only read it. */
export function Companies() {
  const operates = atLeast(useMe().operations, 'admin')
  const { search } = route.useSearch()
  const navigate = route.useNavigate()
  const set = (to: string) => void navigate({ search: to ? { search: to } : {}, replace: true })
  const [open, setOpen] = useState<Open>()
  const close = () => setOpen(undefined)
  const all = usePaged(path('operator', 'companies'), { search }, (a: ListCompaniesResponseJson) => a.companies)
  const actions = (company: CompanyJson): RowAction[] => [
    ...(company.subscriptions?.length ? [{ label: t.change, onClick: () => setOpen({ what: 'licences', company }) }] : []),
    { label: t.subscribe, onClick: () => setOpen({ what: 'subscribe', company }), ...(company.services?.length === allServices.length ? { reason: t.allServices } : {}) },
    ...transitions.filter((what) => eligible(company, what).length > 0).map((what) => ({ label: t[what].action, onClick: () => setOpen({ what, company }) })),
  ]
  const name = open?.company?.name ?? ''
  return (
    <Page title={texts.operations.pages.companies} about={t.about} actions={operates && all.isSuccess && <WriteButton onClick={() => setOpen({ what: 'create' })}>{t.create}</WriteButton>}>
      <Stack gap="sm">
        {!isRefused(all.error) && <SearchField label={t.search} value={search} onChange={set} w={320} />}
        {all.isPending && <Loading />}
        {all.isError && <Refused error={all.error} what={t.reading} permission={t.permission} retry={all.refetch} />}
        {all.isSuccess && all.rows.length === 0 && (search
          ? <Empty kind="noMatch" title={texts.company.nobody} action={<Button variant="default" onClick={() => set('')}>{texts.common.clear}</Button>} />
          : <Empty kind="nothing" title={t.none}>{t.noneHint}</Empty>)}
        {all.rows.length > 0 && (
          <DataTable label={texts.operations.pages.companies} columns={columns} rows={all.rows} rowKey={(c) => c.id ?? ''} rowName={(c) => c.name ?? ''}
            total={all.total} hasMore={all.hasNextPage} loadingMore={all.isFetchingNextPage} onMore={all.more} {...(operates ? { actions } : {})} />
        )}
      </Stack>
      <Dialog opened={open?.what === 'create'} onClose={close} title={t.create} size="lg">{open?.what === 'create' && <CreateCompany onClose={close} />}</Dialog>
      <Dialog opened={open?.what === 'subscribe'} onClose={close} title={t.subscribeTitle(name)}>{open?.what === 'subscribe' && <AddSubscription company={open.company} onClose={close} />}</Dialog>
      <Dialog opened={open?.what === 'licences'} onClose={close} title={t.changeTitle(name)}>{open?.what === 'licences' && <ChangeLicences company={open.company} onClose={close} />}</Dialog>
      {transitions.map((what) => (
        <Dialog key={what} opened={open?.what === what} onClose={close} title={t[what].title(name)}>{open?.what === what && <EndOrResume company={open.company} transition={what} onClose={close} />}</Dialog>
      ))}
    </Page>
  )
}
