import { Badge, Text } from '@mantine/core'
import type { AuditRecordJson } from '../../api/gen/pemba/portal/v1/audit_pb'
import { personName } from '../../api/portal/words'
import { texts } from '../../lib/texts'
import type { Column } from '../DataTable'
import { Initials } from '../Initials'
import { AgoOrNever, When } from '../When'

const t = texts.company.audit

/** Result says by a word whether what was tried was allowed. */
export const Result = ({ of }: { of: string | undefined }) =>
  <Badge variant="light" color={of === 'refused' ? 'red' : 'green'}>{of === 'refused' ? t.refused : t.allowed}</Badge>

/** who did it: the person as they were called then. */
export const actorOf = (r: AuditRecordJson): string => personName(r.actor) || r.actor?.id || (r.action === 'session.begin' ? texts.signIn.visitor : t.nobody)

const Actor = ({ of: r }: { of: AuditRecordJson }) => (
  <span className="app-named">
    <Initials name={actorOf(r)} />
    <span className="app-named-lines"><span className="app-named-name">{actorOf(r)}</span>{r.address && <Text span size="xs" c="dimmed">{t.from} {r.address}</Text>}</span>
  </span>
)

export const recordColumns: Column<AuditRecordJson>[] = [
  { id: 'who', phone: 'summary', header: t.who, width: 'minmax(190px, 1fr)', cell: (r) => <Actor of={r} /> },
  { id: 'what', phone: 'title', header: t.what, width: 'minmax(220px, 3fr)', cell: (r) => <>{r.sentence}{r.reason && <Text size="xs" c="dimmed">{r.reason}</Text>}{!!r.repeated && <Text size="xs" c="dimmed">{t.repeated(r.repeated)}</Text>}</> },
  { id: 'time', phone: 'summary', header: t.time, width: '150px', cell: (r) => <><AgoOrNever at={r.time} /><Text size="xs" c="dimmed"><When at={r.time} /></Text></> },
  { id: 'result', phone: 'summary', header: t.result, width: '84px', cell: (r) => <Result of={r.result} /> },
]
