import { useState } from 'react'
import { Box, Button, Group, Menu, Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { useBrowse } from '../../api/browse'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import { atLeast, useMe } from '../../api/me'
import { shapesOf, useOutline } from '../../api/schema'
import type { Outcome } from '../../api/writes'
import { AsOf } from '../../components/AsOf'
import { DataTable, useSelection } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { InNoticeBar } from '../../components/NoticeBar'
import { ObjectFilter } from '../../components/ObjectFilter'
import { Page } from '../../components/Page'
import { SelectionBar } from '../../components/SelectionBar'
import { useDecoder } from '../../components/useDecoder'
import { Views } from '../../components/Views'
import { WriteButton } from '../../components/WriteButton'
import { filterText, neverMatches, noFilter, parseFilter, selects, type Filter } from '../../lib/filter'
import { count } from '../../lib/format'
import { isObject, keyText, objectText, relationshipText } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'
import { useNarrow } from '../../lib/useNarrow'
import { Around } from './Around'
import { Dialogs, type Open } from './Dialogs'
import { FilterBar } from './FilterBar'
import { LastChange } from './LastChange'
import { columns, usedColumns } from './columns'
import { useRowActions } from './useRowActions'

const route = getRouteApi('/shell/workbench/relationships')
const t = texts.relationships
const graph = texts.pictures.around

function understand(text: string): { filter: Filter; fault: string } {
  try {
    return { filter: parseFilter(text), fault: '' }
  } catch (e) {
    return { filter: noFilter, fault: e instanceof Error ? e.message : String(e) } // an address that somebody changed by hand
  }
}

/** Relationships browses what is stored, and changes it. */
export function Relationships() {
  const { filter: text = '', view, around = '' } = route.useSearch()
  const navigate = route.useNavigate()
  const { filter, fault } = understand(text)
  const applied = fault ? text : filterText(filter)
  const [typed, setTyped] = useFollowing(applied, applied)
  const narrow = useNarrow()
  const outline = useOutline()
  const [full, setFull] = useState(true)
  const [open, setOpen] = useState<Open>()
  const [outcome, setOutcome] = useState<Outcome>()
  const browse = useBrowse(filter, full)
  const me = useMe()
  const mayWrite = atLeast(me.workbench, 'write')
  const isReserved = (r: RelationshipJson) => me.reserved.includes(r.resource?.objectType ?? '')
  const rows = browse.data?.pages.flatMap((p) => p.rows) ?? []
  const unmatchable = browse.isSuccess && rows.length === 0 ? neverMatches(filter, shapesOf(outline.data)) : ''
  const actions = useRowActions({ mayWrite, isReserved, onOpen: setOpen })
  const decode = useDecoder()
  const selection = useSelection(rows, (r) => ({ id: keyText(r), name: decode(keyText(r)) }), { scope: applied })
  const set = (f: Filter) => {
    setTyped(filterText(f))
    void navigate({ search: filterText(f) ? { filter: filterText(f) } : {} })
  }
  const meant = understand(typed)
  const unapplied = meant.fault !== '' || filterText(meant.filter) !== applied
  const whyNotAll = () => {
    if (unapplied) return t.unapplied
    if (rows.some(isReserved)) return t.reserved
    return selection.items.length > 0 ? texts.selection.clearFirst : ''
  }
  const noSchema = outline.data?.definitions.length === 0
  const draw = (object: string) => void navigate({ search: { ...(text ? { filter: text } : {}), view: 'graph', ...(object ? { around: object } : {}) } })
  const inTable = [`${filter.type}:${filter.id}`, `${filter.subjectType}:${filter.subjectId}`, objectText(rows[0]?.resource)].find(isObject) ?? ''
  const deletesObjects = mayWrite && !view && !noSchema
  const lastChange = outcome && <InNoticeBar><LastChange outcome={outcome} onClose={() => setOutcome(undefined)} /></InNoticeBar>
  return (
    <Page title={texts.workbench.pages.relationships} about={narrow ? undefined : t.about} fill={!view}
      actions={
        <>
          <Views of={['table', 'graph']} labels={graph.views} value={view ?? 'table'} onChange={(v) => (v === 'graph' ? draw(inTable) : set(filter))} />
          {narrow && (
            <Menu position="bottom-end" withInitialFocusPlaceholder={false}>
              <Menu.Target><Button variant="default">{t.more}</Button></Menu.Target>
              <Menu.Dropdown>
                <Menu.Item onClick={() => setOpen({ kind: 'export' })}>{t.export}</Menu.Item>
                {mayWrite && <Menu.Item disabled={!!me.readOnly} onClick={() => setOpen({ kind: 'import' })}>{t.import}</Menu.Item>}
                {deletesObjects && <Menu.Item disabled={!!me.readOnly} onClick={() => setOpen({ kind: 'object' })}>{t.deleteObject.title}</Menu.Item>}
              </Menu.Dropdown>
            </Menu>
          )}
          {!narrow && <Button variant="default" onClick={() => setOpen({ kind: 'export' })}>{t.export}</Button>}
          {!narrow && mayWrite && <WriteButton variant="default" onClick={() => setOpen({ kind: 'import' })}>{t.import}</WriteButton>}
          {!narrow && deletesObjects && <WriteButton variant="default" onClick={() => setOpen({ kind: 'object' })}>{t.deleteObject.title}</WriteButton>}
          {mayWrite && <WriteButton onClick={() => setOpen({ kind: 'edit' })} {...(noSchema ? { reason: t.noSchemaTitle } : {})}>{t.add}</WriteButton>}
        </>
      }>
      {view && (
        <Stack gap="xs">
          <Box maw={420}><ObjectFilter label={graph.object} value={around} onChange={draw} /></Box>
          {lastChange}
          {!isObject(around) && <Empty kind="nothing" title={graph.choose}>{graph.chooseHint}</Empty>}
          {outline.isError && <Refused error={outline.error} what={t.reading} permission={texts.workbench.permission} retry={outline.refetch} />}
          {isObject(around) && outline.data && <Around key={around} object={around} outline={outline.data} onGo={draw} onList={set} />}
        </Stack>
      )}
      {!view && <Stack gap="sm" className="app-fill">
        <FilterBar filter={filter} text={typed} onText={setTyped} fault={fault || unmatchable} outline={outline.data} onChange={set} />
        {lastChange}
        {noSchema && !selects(filter) && <Empty kind="nothing" title={t.noSchemaTitle}>{t.noSchemaHint}</Empty>}
        {!noSchema && !selects(filter) && <Choose types={outline.data?.definitions.filter((d) => d.relations.length > 0).map((d) => d.name) ?? []} onChoose={(type) => set({ ...noFilter, type })} />}
        {selects(filter) && browse.isPending && <Loading rows={8} />}
        {browse.isError && <Refused error={browse.error} what={t.reading} permission={texts.workbench.permission} retry={browse.refetch} />}
        {browse.isSuccess && !unmatchable && (
          <>
            <Group justify="space-between">
              <AsOf token={browse.data.pages[0]?.token} time={browse.dataUpdatedAt} busy={browse.isFetching} onRefresh={browse.refetch} full={full} onFull={setFull} />
              {mayWrite && rows.length > 0 && (
                <WriteButton variant="default" size="compact-sm" reason={whyNotAll()} onClick={() => setOpen({ kind: 'bulk' })}>{t.bulk}</WriteButton>
              )}
            </Group>
            <SelectionBar of={selection}>
              <WriteButton size="xs" variant="default" reason={selection.rows.some(isReserved) ? t.reserved : ''} onClick={() => setOpen({ kind: 'selected', rows: selection.rows, items: selection.items })}>
                {t.bulkSelected(count(selection.items.length))}
              </WriteButton>
            </SelectionBar>
            {rows.length === 0
              ? <Empty kind="noMatch" title={t.noneTitle} action={<Button variant="default" onClick={() => set(noFilter)}>{texts.common.clear}</Button>}>{t.noneHint(filterText(filter))}</Empty>
              : (
                <DataTable<RelationshipJson> label={t.label} columns={narrow ? usedColumns(browse.dataUpdatedAt, rows) : columns(browse.dataUpdatedAt)} rows={rows} rowKey={keyText} rowName={relationshipText} hasMore={browse.hasNextPage}
                  loadingMore={browse.isFetchingNextPage} onMore={() => void browse.fetchNextPage()} actions={actions}
                  onOpen={(relationship) => setOpen(mayWrite && !isReserved(relationship) ? { kind: 'edit', relationship } : { kind: 'history', relationship })}
                  {...(mayWrite ? selection.table : {})} />
              )}
          </>
        )}
      </Stack>}
      <Dialogs open={open} filter={filter} onClose={() => setOpen(undefined)} onOutcome={(o) => { selection.clear(); setOutcome(o) }} />
    </Page>
  )
}

function Choose({ types, onChoose }: { types: string[]; onChoose: (type: string) => void }) {
  return (
    <Empty kind="nothing" title={t.chooseTitle} action={<Group justify="center" gap="xs">{types.map((x) => <Button key={x} variant="default" size="compact-md" onClick={() => onChoose(x)}>{x}</Button>)}</Group>}>
      {t.chooseHint}
    </Empty>
  )
}
