import { Badge, Stack, Text } from '@mantine/core'
import type { Column } from '../../components/DataTable'
import { Named } from '../../components/Named'
import { byOutcome, type AccessPair, type AccessRow } from '../../lib/accessPairs'
import { csv } from '../../lib/download'
import { texts } from '../../lib/texts'

const t = texts.accessReview
const c = texts.workbench.check
const shownExceptions = 10
const colors = { allowed: 'sea', conditional: 'violet', error: 'red' }
const wrapped = { overflowWrap: 'anywhere' } as const // ids can be wider than a column

export const isEveryone = (r: { subject: string }): boolean => r.subject.endsWith(':*')

export const columns: Column<AccessPair>[] = [
  { id: 'resource', header: c.resource, width: 'minmax(160px, 2fr)', cell: (p) => <Named of={p.resource} /> },
  { id: 'subject', phone: 'title', header: c.subject, width: 'minmax(160px, 2fr)', cell: (p) => <Named of={p.subject} /> },
  { id: 'access', phone: 'summary', header: t.access, width: 'minmax(240px, 4fr)', cell: (p) => <Access pair={p} /> },
]

function Access({ pair }: { pair: AccessPair }) {
  return (
    <Stack gap={4}>
      {byOutcome(pair).map(({ outcome, permissions }) => (
        <Outcome key={outcome.permission} row={outcome} permissions={permissions} />
      ))}
    </Stack>
  )
}

function Outcome({ row, permissions }: { row: AccessRow; permissions: string[] }) {
  const shown = row.exceptions.slice(0, shownExceptions)
  const detail = row.missingContext.length > 0 ? t.depends(row.missingContext) : row.reason
  return (
    <div style={wrapped}>
      <Badge variant="light" color={colors[row.access]} mr="xs">
        {t.states[row.access]}
      </Badge>
      <span className="app-mono">{permissions.join(', ')}</span>
      {isEveryone(row) && (
        <Text size="sm" fw={600}>
          {shown.length > 0 ? t.except(shown, row.exceptions.length - shown.length) : t.everyone}
        </Text>
      )}
      {detail && <Text size="sm">{detail}</Text>}
    </div>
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
