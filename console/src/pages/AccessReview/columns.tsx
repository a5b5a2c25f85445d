import { Badge, Stack, Text } from '@mantine/core'
import type { Column } from '../../components/DataTable'
import { Everyone } from '../../components/Everyone'
import { Named } from '../../components/Named'
import { byOutcome, type AccessPair, type AccessRow } from '../../lib/accessPairs'
import { texts } from '../../lib/texts'

const t = texts.accessReview
const c = texts.workbench.check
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
  const detail = row.missingContext.length > 0 ? t.depends(row.missingContext) : row.reason
  return (
    <div style={wrapped}>
      <Badge variant="light" color={colors[row.access]} mr="xs">
        {t.states[row.access]}
      </Badge>
      <span className="app-mono">{permissions.join(', ')}</span>
      {isEveryone(row) && <Everyone except={row.exceptions} />}
      {detail && <Text size="sm">{detail}</Text>}
    </div>
  )
}

/** toCells has the columns of `pemba access list -o csv`, and then the names. */
export const toCells = (rows: AccessRow[], nameOf: (object: string) => string): string[][] => [
  ['resource', 'permission', 'subject', 'access', 'missing_context', 'exceptions', 'reason', 'resource_name', 'subject_name'],
  ...rows.map((r) => {
    const details = [r.missingContext.join(' '), r.exceptions.join(' '), r.reason]
    return [r.resource, r.permission, r.subject, r.access, ...details, nameOf(r.resource), nameOf(r.subject)]
  }),
]
