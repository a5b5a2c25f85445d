import { Badge } from '@mantine/core'
import { isWildcard, type Compared, type Found } from '../../lib/compare'
import type { How } from '../../lib/how'
import { list } from '../../lib/format'
import { texts } from '../../lib/texts'
import type { Column } from '../DataTable'
import { Everyone } from '../Everyone'
import { Named } from '../Named'

const t = texts.lookup

/** Row has second and compared only in a comparison. */
export type Row = { id: string; first: Found | undefined; second?: Found | undefined; compared?: Compared; how?: How | undefined }

const hues: Record<How, string> = { direct: 'sea', group: 'blue', inherited: 'gray', conditional: 'violet', none: 'red' }
const places: Record<Compared, string> = { both: 'gray', first: 'blue', second: 'orange', conditional: 'violet' }

export function columns(header: string, show: { how: boolean; compared: boolean }): Column<Row>[] {
  const id: Column<Row> = { id: 'id', header, width: 'minmax(200px, 2fr)', cell: (r) => <Named of={r.id} /> }
  if (show.compared) {
    return [
      id,
      { id: 'first', phone: 'labeled', header: t.columns.first, width: 'minmax(140px, 2fr)', cell: (r) => <Answer of={r.first} /> },
      { id: 'second', phone: 'labeled', header: t.columns.second, width: 'minmax(140px, 2fr)', cell: (r) => <Answer of={r.second} /> },
      { id: 'in', phone: 'title', header: t.columns.in, width: 'minmax(170px, 1fr)', cell: (r) => (r.compared ? <Badge variant="light" color={places[r.compared]}>{t.in[r.compared]}</Badge> : '') },
    ]
  }
  return [
    id,
    { id: 'answer', phone: 'summary', header: t.columns.answer, width: 'minmax(140px, 2fr)', cell: (r) => <Answer of={r.first} /> },
    ...(show.how ? [{ id: 'how', phone: 'title' as const, header: t.columns.how, width: 'minmax(140px, 1fr)', cell: (r: Row) => (r.how ? <Badge variant="light" color={hues[r.how]}>{t.how[r.how]}</Badge> : '') }] : []),
  ]
}

function Answer({ of: found }: { of: Found | undefined }) {
  if (!found) return <>{t.denied}</>
  const condition = found.conditional && <Badge variant="light" color="violet">{t.conditional(list(found.conditional))}</Badge>
  if (!isWildcard(found.id)) return condition ?? <>{t.granted}</>
  return (
    <div style={{ overflowWrap: 'anywhere' }}>
      {condition}
      <Everyone except={found.excluded.map((e) => e.id)} />
    </div>
  )
}

/** cells are the answer and the exceptions. */
function cells(found: Found | undefined): string[] {
  if (!found) return [t.denied, '']
  return [found.conditional ? t.conditional(found.conditional.join(' ')) : t.granted, found.excluded.map((e) => e.id).join(' ')]
}

export function toCells(header: string, rows: Row[], compared: boolean, nameOf: (object: string) => string): string[][] {
  const c = t.columns
  if (!compared) return [[header, c.answer, c.exceptions, c.name], ...rows.map((r) => [r.id, ...cells(r.first), nameOf(r.id)])]
  return [
    [header, c.first, c.firstExceptions, c.second, c.secondExceptions, c.in, c.name],
    ...rows.map((r) => [r.id, ...cells(r.first), ...cells(r.second), r.compared ? t.in[r.compared] : '', nameOf(r.id)]),
  ]
}
