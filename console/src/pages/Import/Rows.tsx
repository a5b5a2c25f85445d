import { Badge, SegmentedControl, Stack, Text } from '@mantine/core'
import { useState } from 'react'
import type { ImportRowJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { withoutField } from '../../api/portal/fields'
import { DataTable, type Column } from '../../components/DataTable'
import { count, list } from '../../lib/format'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'
import { accountChanges } from './run'

const t = texts.company.import

type Kind = 'created' | 'changed' | 'unchanged' | 'failed'
const kinds: Record<string, Kind> = { RESULT_CREATED: 'created', RESULT_CHANGED: 'changed', RESULT_UNCHANGED: 'unchanged', RESULT_ERROR: 'failed' }
const colors: Record<Kind, string> = { created: 'green', changed: 'blue', unchanged: 'gray', failed: 'red' }
const kindOf = (r: ImportRowJson): Kind => kinds[r.result ?? ''] ?? 'failed'

const label = (column: string): string => (t.targets as Record<string, string>)[column] ?? column

/** problem is the error of a row, with its column as the page names it. */
export function problem({ error = '', column = '' }: ImportRowJson): string {
  const text = withoutField(error, column)
  return text !== error && column in t.targets ? `${label(column)}: ${text}` : sentence(text)
}

/** details is the error of a row, or what it does beyond its result. */
function details(r: ImportRowJson): string {
  if (r.error) return problem(r)
  const changed = kindOf(r) === 'changed' ? r.changes ?? [] : []
  const fields = changed.filter((c) => c !== 'active' && c in t.targets).map(label)
  const edits = (r.edits ?? []).map((e) => t.edit(label(e.column ?? ''), e.before ?? '', e.after ?? ''))
  return [
    r.deactivated && t.outcome.deactivated,
    r.reactivated && t.outcome.reactivated,
    r.reactivatedName && t.comeback.account(r.reactivatedName),
    r.administratorRestored && t.comeback.administrator,
    r.notRestored?.length && t.comeback.notRestored(list(r.notRestored.map((name) => t.comeback.lost[name] ?? name))),
    r.reactivationWithheld && t.outcome.withheld,
    ...edits,
    edits.length === 0 && fields.length > 0 && t.changes(list(fields)),
    edits.length === 0 && r.previousEmail && t.outcome.previous(r.previousEmail),
    r.groups?.length && t.outcome.groups(r.groups.join(', ')),
    r.services?.length && t.outcome.services(r.services.join(', ')),
    r.invited && t.outcome.invited,
  ].filter(Boolean).join(' · ')
}

const columns = (words: Record<Kind, string>): Column<ImportRowJson>[] => [
  { id: 'line', phone: 'labeled', header: t.line, width: '80px', cell: (r) => count(r.line ?? 0) },
  { id: 'result', phone: 'title', header: t.result, width: '120px', cell: (r) => <Badge variant="light" color={colors[kindOf(r)]}>{words[kindOf(r)]}</Badge> },
  { id: 'email', phone: 'title', header: texts.company.fields.email, width: 'minmax(180px, 1fr)', cell: (r) => r.email },
  { id: 'why', phone: 'summary', header: t.details, width: 'minmax(220px, 2fr)', cell: (r) => <Text size="sm" style={{ whiteSpace: 'normal' }}>{details(r)}</Text> },
]

/** Rows is what becomes, or became, of each row of the file. */
export function Rows({ rows, done }: { rows: readonly ImportRowJson[]; done: boolean }) {
  const [only, setOnly] = useState('all')
  const words = done ? t.done : t.will
  const filters = [
    ...(['created', 'changed', 'unchanged', 'failed'] as const).map((k) => ({ value: k, label: words[k], rows: rows.filter((r) => kindOf(r) === k) })),
    ...(['reactivated', 'reset', 'readdressed', 'withheld'] as const).map((k) => ({ value: k, label: t.filters[k], rows: rows.filter(accountChanges[k]) })),
  ].filter((f) => f.rows.length > 0)
  const shown = filters.find((f) => f.value === only)?.rows ?? [...rows]
  return (
    <Stack gap="xs">
      {filters.length > 1 && (
        <SegmentedControl aria-label={t.show} value={only} onChange={setOnly} style={{ alignSelf: 'flex-start', flexWrap: 'wrap' }}
          data={[{ value: 'all', label: `${t.all} (${count(rows.length)})` }, ...filters.map((f) => ({ value: f.value, label: `${f.label} (${count(f.rows.length)})` }))]} />
      )}
      <DataTable label={t.rows} columns={columns(words)} rows={shown} rowKey={(r) => String(r.line)} rowName={(r) => r.email || `${t.line} ${r.line}`} />
    </Stack>
  )
}
