import { Badge, Group, Stack, Text } from '@mantine/core'
import type { RelationshipUpdateJson } from '../api/gen/authzed/api/v1/core_pb'
import { texts } from '../lib/texts'
import { Said } from './Said'

const t = texts.changes
const hues = { OPERATION_UNSPECIFIED: 'gray', OPERATION_CREATE: 'green', OPERATION_TOUCH: 'blue', OPERATION_DELETE: 'red' } as const

export const Operation = ({ of = 'OPERATION_UNSPECIFIED' }: { of: RelationshipUpdateJson['operation'] }) =>
  <Badge variant="light" color={hues[of]} className="app-no-shrink">{texts.watch.operations[of]}</Badge>

/** Updates lists the first of a total number of updates. */
export const Updates = ({ first, total }: { first: RelationshipUpdateJson[]; total: number }) => (
  <Stack gap={4} role="group" aria-label={t.updates}>
    {first.map((u, i) => <Group key={i} gap="xs" wrap="nowrap"><Operation of={u.operation} /><Said of={u.relationship ?? {}} /></Group>)}
    {total > first.length && <Text size="sm" c="dimmed">{t.moreUpdates(total - first.length)}</Text>}
  </Stack>
)
