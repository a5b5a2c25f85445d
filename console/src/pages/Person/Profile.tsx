import { Paper, Text } from '@mantine/core'
import type { UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { personName, roleLabel, serviceName } from '../../api/portal/words'
import { TextLink } from '../../components/links'
import { Terms } from '../../components/Terms'
import { When } from '../../components/When'
import { list } from '../../lib/format'
import { texts } from '../../lib/texts'
import { State } from '../People/columns'
import { IdentityLinks } from './IdentityLinks'

const t = texts.company

/** Profile is what is kept of a person. */
export function Profile({ of: u }: { of: UserJson }) {
  const nothing = <Text span c="dimmed">{texts.common.notSet}</Text>
  return (
    <Paper withBorder p="lg" maw={760}><Terms of={[
      [t.fields.givenName, u.givenName || nothing], [t.fields.surname, u.surname || nothing], [t.fields.email, u.email], [t.fields.jobTitle, u.jobTitle || nothing], [t.manager, u.manager?.id ? <TextLink to="/people/$id" params={{ id: u.manager.id }}>{personName(u.manager)}</TextLink> : u.managerEmail || nothing],
      [t.state, <State of={u.state} />], [t.role, u.administrator ? t.person.administrator : roleLabel('')], [t.services, u.services?.length ? list(u.services.map(serviceName)) : nothing],
      [texts.signIn.link.label, u.linked ? <IdentityLinks of={u} /> : <Text span c="dimmed">{texts.signIn.link.none}</Text>],
      [t.created, <When at={u.createdAt} />], [t.seen, <When at={u.seenAt} />],
    ]} /></Paper>
  )
}
