import { Button, Text } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { useList, useRefresh, type Question, type Scope } from '../../api/stores'
import { AsOf } from '../../components/AsOf'
import type { Column } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { TextLink } from '../../components/links'
import { texts } from '../../lib/texts'
import { Rows } from './states'

const t = texts.stores.ask
const route = getRouteApi('/shell/workbench/stores/$id')

type Found = { name: string }

/** Listed is the answer to "who can" or "what can". Each result leads to its explanation. */
export function Listed({ kind, scope, question, onContext }: { kind: 'who' | 'what'; scope: Scope; question: Question; onContext: () => void }) {
  const search = route.useSearch()
  const navigate = route.useNavigate()
  const found = useList(kind, scope, question)
  const refresh = useRefresh(scope.storeId)
  const part = kind === 'who' ? 'user' : 'object'
  const noObjects = question.where ? t.nothingWhere(question.where) : t.nothing
  const check = ({ name }: Found) => ({ ...search, tab: 'check' as const, [part]: name })
  const columns: Column<Found>[] = [
    { id: 'name', header: texts.stores.fields[part], cell: ({ name }) => <><span className="app-mono">{name}</span>{name.endsWith(':*') && <Text span size="sm" c="dimmed"> · {t.everyone}</Text>}</> },
    { id: 'why', header: t.explanation, width: '110px', cell: (row) => <TextLink to="/workbench/stores/$id" params={{ id: scope.storeId }} search={check(row)} size="sm" aria-label={t.whyOf(row.name)}>{t.why}</TextLink> },
  ]
  // Over HTTP, OpenFGA's API has neither a reason nor details for this.
  const missing = found.error?.message.match(/missing context parameters '\[(.*)\]'/)?.[1]
  if (missing) return <Empty kind="nothing" title={t.needsValues(missing.split(' '))} action={<Button variant="default" onClick={onContext}>{texts.lookup.enterValues}</Button>} />
  return (
    <>
      {found.data && <AsOf token={found.data.pages[0]?.at} time={found.dataUpdatedAt} busy={found.isRefetching} onRefresh={refresh} />}
      <Rows list={found} what={t.listing} empty={<Empty kind="noMatch" title={kind === 'who' ? t.nobody : noObjects} />} label={texts.stores.tabs[kind]} columns={columns}
        rows={found.rows.map((name) => ({ name }))} rowKey={(row) => row.name} rowName={(row) => row.name} onOpen={(row) => void navigate({ search: check(row) })} />
    </>
  )
}
