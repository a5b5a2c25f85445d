import { Text } from '@mantine/core'
import type { PersonJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { personName } from '../../api/portal/words'
import { Initials } from '../Initials'
import { TextLink } from '../links'

/** PersonLink is a person in a table, and leads to their page. */
export const PersonLink = ({ of: p, tab }: { of: PersonJson | undefined; tab?: 'access' }) => (
  <span className="app-named">
    <Initials name={personName(p)} />
    <span className="app-named-lines">
      <TextLink to="/people/$id" params={{ id: p?.id ?? '' }} search={tab ? { tab } : {}} className="app-quiet" underline="hover">{personName(p)}</TextLink>
      <Text span size="xs" c="dimmed" className="app-wrap">{p?.email}</Text>
    </span>
  </span>
)
