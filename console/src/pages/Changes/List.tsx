import { use, useState } from 'react'
import { Button, Grid, Group, NativeSelect, Stack, Text, TextInput } from '@mantine/core'
import type { RevisionChangesJson, UndoSelectionJson } from '../../api/gen/pemba/v1/change_service_pb'
import { InStore } from '../../api/inStore'
import { atLeast, useMe } from '../../api/me'
import { PortalNames } from '../../api/portal/names'
import { selectionOf } from '../../api/undo'
import { DataTable, useSelection } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { FoldedFilters } from '../../components/FoldedFilters'
import { Form } from '../../components/Form'
import { Loading } from '../../components/Loading'
import { MomentInput } from '../../components/MomentInput'
import { SelectionBar } from '../../components/SelectionBar'
import { Undo } from '../../components/Undo'
import { WriteButton } from '../../components/WriteButton'
import { neverMatches, parseFilter, type Shape } from '../../lib/filter'
import { instant } from '../../lib/format'
import { texts } from '../../lib/texts'
import { AuthorInput } from './AuthorInput'
import { columns, refusalOf, revisionOf, undoColumn } from './columns'
import { Detail } from './Detail'
import { filterOf, useChangeList, useFields, type Props } from './query'

const t = texts.changes
const kinds = [{ value: '', label: t.anyKind }, ...Object.entries(t.kinds).map(([value, label]) => ({ value, label }))]
const storeKinds = kinds.filter((k) => k.value !== 'expired' && k.value !== 'documents').map((k) => (k.value === 'schema' ? { ...k, label: t.inStore.model } : k))

/** List shows the revisions that match the filters, newest first. */
export function List({ shapes, ...props }: Props & { shapes: Shape[] }) {
  const { asked, onAsk } = props
  const { field, valid, submit } = useFields(props)
  const storeId = use(InStore)
  const list = useChangeList(asked, storeId, valid)
  const mayWrite = atLeast(useMe().workbench, 'write')
  const [opened, open] = useState<RevisionChangesJson>()
  const [undoing, setUndoing] = useState<UndoSelectionJson>()
  const rows = list.data?.pages.flatMap((p) => p.changes ?? []) ?? []
  // Only after an empty result: the history can hold relationships that the schema no longer allows.
  const unmatchable = valid && asked.filter && list.isSuccess && rows.length === 0 && neverMatches(parseFilter(asked.filter, storeId), shapes)
  const selection = useSelection(rows, (r) => ({ id: revisionOf(r), name: t.title(revisionOf(r)) }), { scope: JSON.stringify(asked) })
  const since = list.data?.pages[0]?.retainedSince
  const undo = (some: RevisionChangesJson[]) => setUndoing({ ...selectionOf(some.map(revisionOf)), filter: filterOf(asked, storeId), whole: true })
  return (
    <Stack gap="sm" className="app-fill">
      <FoldedFilters values={[asked.from, asked.to, asked.filter, asked.actor, asked.kind]} invalid={!valid || !!unmatchable}>
        <Form card onSubmit={() => submit(list.refetch)}>
          <Grid align="flex-start">
            <Grid.Col span={{ base: 12, sm: 6 }}><MomentInput label={t.from} {...field('from')} /></Grid.Col>
            <Grid.Col span={{ base: 12, sm: 6 }}><MomentInput label={t.to} {...field('to')} /></Grid.Col>
            <Grid.Col span={{ base: 12, sm: 5 }}><TextInput label={storeId ? t.inStore.filter : t.filter} placeholder={texts.relationships.filterHint} classNames={{ input: 'app-mono' }} {...field('filter')} {...(unmatchable ? { error: unmatchable } : {})} /></Grid.Col>
            <Grid.Col span={{ base: 6, sm: 3 }}><PortalNames value><AuthorInput listed={rows.map((r) => r.actor ?? '')} {...field('actor')} /></PortalNames></Grid.Col>
            <Grid.Col span={{ base: 6, sm: 2 }}><NativeSelect label={t.kind} data={storeId ? storeKinds : kinds} {...field('kind')} /></Grid.Col>
            <Grid.Col span={{ base: 12, sm: 2 }} className="app-beside-label"><Button type="submit" fullWidth>{texts.relationships.apply}</Button></Grid.Col>
          </Grid>
        </Form>
      </FoldedFilters>
      {list.isLoading && <Loading rows={6} />}
      {list.isError && <Refused error={list.error} what={t.reading} permission={texts.workbench.permission} retry={list.refetch} />}
      {list.isSuccess && !unmatchable && (
        <Group gap="xs">
          <Text size="sm" c="dimmed" className="app-grow">{since && t.retained(instant(new Date(since)))} {asked.filter && t.filtered} {list.data.pages.some((p) => p.documentsHidden) && t.documentsHidden}</Text>
          <Button size="compact-sm" variant="default" loading={list.isRefetching} onClick={() => void list.refetch()}>{texts.common.refresh}</Button>
        </Group>
      )}
      <SelectionBar of={selection}>
        <WriteButton size="xs" reason={selection.rows.map(refusalOf).find(Boolean)} onClick={() => undo(selection.rows)}>{t.undo.selected(selection.rows.length)}</WriteButton>
      </SelectionBar>
      {list.isSuccess && rows.length === 0 && !unmatchable && <Empty kind="noMatch" title={t.none} />}
      {list.isSuccess && rows.length > 0 && (
        <DataTable<RevisionChangesJson> label={texts.workbench.pages.changes} rows={rows} columns={mayWrite ? [...columns, undoColumn((r) => undo([r]))] : columns} rowKey={revisionOf} rowName={(r) => t.title(revisionOf(r))}
          hasMore={list.hasNextPage} loadingMore={list.isFetchingNextPage} onMore={() => void list.fetchNextPage()} onOpen={open} {...(mayWrite ? selection.table : {})}
          actions={(r) => [{ label: texts.common.details, onClick: () => open(r) }, ...(r.actor ? [{ label: t.sameAuthor, onClick: () => onAsk({ ...asked, actor: r.actor }) }] : [])]} />
      )}
      {opened && <Detail change={opened} onClose={() => open(undefined)} />}
      {undoing && <Undo selection={undoing} onClose={(undone) => { setUndoing(undefined); if (undone) selection.clear() }} />}
    </Stack>
  )
}
