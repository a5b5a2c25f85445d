import { useState } from 'react'
import { Button, Group, Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { atLeast, useMe } from '../../api/me'
import { useRefresh, useShapes, useTuples, type Key, type Scope, type StoredTuple } from '../../api/stores'
import type { Outcome } from '../../api/writes'
import { AsOf } from '../../components/AsOf'
import { Coded } from '../../components/Coded'
import type { Column } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { FoldedFilters } from '../../components/FoldedFilters'
import { Form } from '../../components/Form'
import { InNoticeBar } from '../../components/NoticeBar'
import { When } from '../../components/When'
import { WriteButton } from '../../components/WriteButton'
import { neverMatches, noFilter } from '../../lib/filter'
import { optional } from '../../lib/search'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'
import { useNarrow } from '../../lib/useNarrow'
import { CaveatCell } from '../Relationships/columns'
import { LastChange } from '../Relationships/LastChange'
import { faultsOfFilter, filterOf, isEmpty, keyOf, keyParts, keyText, pick, type Fields } from './fields'
import { PartInput } from './inputs'
import { Rows } from './states'
import { AddTuple, DeleteTuples } from './TupleDialogs'

const t = texts.stores.tuples
const route = getRouteApi('/shell/workbench/stores/$id')

const columns: Column<StoredTuple>[] = [
  ...keyParts.map((part): Column<StoredTuple> => ({
    id: part, phone: part === 'object' ? 'summary' : 'title', header: texts.stores.fields[part], width: part === 'relation' ? 'minmax(110px, 1fr)' : 'minmax(160px, 2fr)', cell: ({ key }) => <span className="app-mono">{key[part]}</span>,
  })),
  { id: 'condition', phone: 'labeled', header: t.condition, cell: ({ key: { condition } }) => condition && <CaveatCell caveat={{ caveatName: condition.name, context: condition.context }} /> },
  { id: 'written', header: t.written, width: '190px', cell: (row) => <When at={row.timestamp} /> },
]

/** Tuples lists the tuples of a store, whatever model they were written for. */
export function Tuples({ scope, hasModel }: { scope: Scope; hasModel: boolean }) {
  const search = route.useSearch()
  const navigate = route.useNavigate()
  const writer = atLeast(useMe().workbench, 'write')
  const narrow = useNarrow()
  const [adding, setAdding] = useState(false)
  const [deleting, setDeleting] = useState<Key>()
  const [outcome, setOutcome] = useState<Outcome>()
  const given = pick(search, keyParts)
  const [fields, set] = useFollowing(JSON.stringify(given), given)
  const [faults, setFaults] = useFollowing(JSON.stringify(given), faultsOfFilter(given))
  const filter = filterOf(given)
  const tuples = useTuples(scope.storeId, filter)
  const refresh = useRefresh(scope.storeId)
  const go = (tab: 'tuples' | 'check', to: Fields) => void navigate({ search: optional({ tab, model: search.model, ...pick(to, keyParts) }) })
  const submit = () => {
    const found = faultsOfFilter(pick(fields, keyParts))
    setFaults(found)
    if (isEmpty(found)) go('tuples', fields)
  }
  const actions = ({ key }: StoredTuple) => [
    { label: texts.stores.tabs.check, onClick: () => go('check', key) },
    ...(writer ? [{ label: texts.common.delete, danger: true, onClick: () => setDeleting(keyOf(key)) }] : []),
  ]
  const typeOf = (object = '') => object.split(':')[0] ?? ''
  const unmatchable = neverMatches({ ...noFilter, type: typeOf(given.object), relation: given.relation ?? '', subjectType: typeOf(given.user) }, useShapes(scope), `“${texts.stores.fields.user}”`)
  const empty = isEmpty(given)
    ? <Empty kind="nothing" title={t.none}><Coded>{t.noneHint}</Coded></Empty>
    : <Empty kind="noMatch" title={t.noMatch} action={<Button variant="default" onClick={() => go('tuples', {})}>{texts.common.clear}</Button>}>{unmatchable}</Empty>
  return (
    <Stack gap="sm">
      <FoldedFilters values={Object.values(given)} invalid={!isEmpty(faults)}>
        <Form card onSubmit={submit}>
          <div className="stores-form">
            {keyParts.map((part) => <PartInput key={part} part={part} scope={scope} draft={{ fields, faults, set }} direct placeholder={part === 'object' ? t.anyOfType : t.any} />)}
            <Button type="submit" variant="default">{narrow ? texts.relationships.apply : t.filter}</Button>
          </div>
        </Form>
      </FoldedFilters>
      <Group justify="space-between" gap="sm">
        <div>{!tuples.isLoadingError && <AsOf token={undefined} time={tuples.dataUpdatedAt} busy={tuples.isRefetching} onRefresh={refresh} />}</div>
        {writer && (
          <Group gap="xs">
            {!isEmpty(given) && tuples.rows.length > 0 && <WriteButton variant="default" onClick={() => setDeleting(filter)}>{t.deleteMatching}</WriteButton>}
            <WriteButton onClick={() => setAdding(true)} reason={hasModel ? '' : texts.stores.model.none}>{t.add}</WriteButton>
          </Group>
        )}
      </Group>
      {outcome && <InNoticeBar><LastChange outcome={outcome} onClose={() => setOutcome(undefined)} /></InNoticeBar>}
      <Rows key={keyText(filter)} list={tuples} what={t.reading} empty={empty} label={texts.stores.tabs.tuples} columns={columns} rows={tuples.rows}
        rowKey={(row) => keyText(row.key)} rowName={(row) => keyText(row.key)} actions={actions} />
      {adding && <AddTuple scope={scope} initial={filter} onOutcome={setOutcome} onClose={() => setAdding(false)} />}
      {deleting && <DeleteTuples scope={scope} filter={deleting} onOutcome={setOutcome} onClose={() => setDeleting(undefined)} />}
    </Stack>
  )
}
