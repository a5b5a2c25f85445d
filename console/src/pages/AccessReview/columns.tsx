import { Badge, Text } from '@mantine/core'
import type { AccessRow } from '../../api/accessList'
import type { Column } from '../../components/DataTable'
import { Named } from '../../components/Named'
import { csv } from '../../lib/download'
import { texts } from '../../lib/texts'

const t = texts.accessReview
const c = texts.workbench.check
const shownExceptions = 10
const colors = { allowed: 'sea', conditional: 'violet', error: 'red' }
const wrapped = { overflowWrap: 'anywhere' } as const // ids can be wider than a column

export const isEveryone = (r: AccessRow): boolean => r.subject.endsWith(':*')

export const columns: Column<AccessRow>[] = [
  { id: 'resource', header: c.resource, width: 'minmax(160px, 2fr)', cell: (r) => <Named of={r.resource} /> },
  { id: 'permission', header: c.permission, width: 'minmax(140px, 1.5fr)', cell: (r) => <span className="app-mono">{r.permission}</span> },
  { id: 'subject', header: c.subject, width: 'minmax(160px, 2fr)', cell: (r) => <Subject row={r} /> },
  { id: 'access', header: t.access, width: 'minmax(140px, 1.5fr)', cell: (r) => <Access row={r} /> },
]

function Subject({ row }: { row: AccessRow }) {
  if (!isEveryone(row)) return <Named of={row.subject} />
  const shown = row.exceptions.slice(0, shownExceptions)
  return (
    <>
      <span className="app-mono">{row.subject}</span>
      <Text size="sm" fw={600} style={wrapped}>
        {shown.length > 0 ? t.except(shown, row.exceptions.length - shown.length) : t.everyone}
      </Text>
    </>
  )
}

function Access({ row }: { row: AccessRow }) {
  const detail = row.missingContext.length > 0 ? t.depends(row.missingContext) : row.reason
  return (
    <>
      <Badge variant="light" color={colors[row.access]}>
        {t.states[row.access]}
      </Badge>
      {detail && (
        <Text size="sm" style={wrapped}>
          {detail}
        </Text>
      )}
    </>
  )
}

/** toCSV has the cells of `pemba access list -o csv`. A reason can quote stored context, so it loses the separators of other CSV dialects. */
export const toCSV = (rows: AccessRow[]): string =>
  csv([
    ['resource', 'permission', 'subject', 'access', 'missing_context', 'exceptions', 'reason'],
    ...rows.map((r) => [
      r.resource,
      r.permission,
      r.subject,
      r.access,
      r.missingContext.join(' '),
      r.exceptions.join(' '),
      r.reason.replace(/[;\t\r\n]/g, ' '),
    ]),
  ])
