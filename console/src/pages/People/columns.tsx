import { Badge, Text } from '@mantine/core'
import type { UserJson, UserStateJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { userName } from '../../api/portal/people'
import { personName } from '../../api/portal/words'
import type { Column } from '../../components/DataTable'
import { Initials } from '../../components/Initials'
import { TextLink } from '../../components/links'
import { Services } from '../../components/portal/Services'
import { AgoOrNever } from '../../components/When'
import { texts } from '../../lib/texts'

const t = texts.company
const colors: Record<UserStateJson, string> = { USER_STATE_UNSPECIFIED: 'gray', USER_STATE_INVITED: 'blue', USER_STATE_ACTIVE: 'green', USER_STATE_DEACTIVATED: 'yellow' }

/** State says by a word how far somebody has come; the colour repeats it. */
export const State = ({ of }: { of: UserStateJson | undefined }) =>
  <Badge variant="light" color={colors[of ?? 'USER_STATE_UNSPECIFIED']}>{t.states[of ?? 'USER_STATE_UNSPECIFIED']}</Badge>

/** PersonLink shows somebody by name, with the e-mail address beneath, and leads to their page. */
export const PersonLink = ({ user }: { user: UserJson }) => (
  <span className="app-named">
    <Initials name={userName(user)} />
    <span className="app-named-lines">
      <TextLink to="/people/$id" params={{ id: user.id ?? '' }} className="app-quiet" size="sm">{userName(user)}</TextLink>
      <Text span size="xs" c="dimmed" className="app-wrap">{user.email}</Text>
    </span>
  </span>
)

export const columns: Column<UserJson>[] = [
  { id: 'name', header: t.name, width: 'minmax(228px, 2.6fr)', sort: true, cell: (u) => <PersonLink user={u} /> },
  { id: 'title', phone: 'folded', header: t.fields.jobTitle, width: 'minmax(100px, 1.4fr)', cell: (u) => <span className="app-wrap">{u.jobTitle}</span> },
  { id: 'manager', header: t.manager, width: 'minmax(90px, 1.1fr)', cell: (u) => <span className="app-wrap" title={u.managerEmail}>{personName(u.manager) || u.managerEmail}</span> },
  { id: 'services', header: t.services, width: '132px', cell: (u) => <Services of={u.services ?? []} /> },
  { id: 'state', header: t.state, width: '100px', cell: (u) => (u.deleted ? <Badge variant="light" color="gray">{t.deleted}</Badge> : <State of={u.state} />) },
  { id: 'factor', header: t.secondFactor, width: '56px', cell: (u) => (u.secondFactor ? t.yes : <Text span size="sm" c="dimmed">{t.no}</Text>) },
  { id: 'seen', header: t.seen, width: '108px', sort: true, cell: (u) => <AgoOrNever at={u.seenAt} /> },
]

/** columnsFor shows how users are included, instead of all their services, in a list of one service's users. */
export function columnsFor(service: string | undefined): Column<UserJson>[] {
  if (!service) return columns
  const included: Column<UserJson> = {
    id: 'included', phone: 'summary', header: t.howIncluded, width: 'minmax(132px, 1.6fr)',
    cell: (u) => <span className="app-wrap">{u.inclusions?.find((i) => i.service === service)?.description}</span>,
  }
  return columns.map((c) => (c.id === 'services' ? included : c))
}
