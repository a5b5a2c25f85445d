import { Badge, Group, Stack, Text } from '@mantine/core'
import type { RelationshipUpdateJson } from '../api/gen/authzed/api/v1/core_pb'
import { texts } from '../lib/texts'
import { Said } from './Said'

const t = texts.changes
const hues = { OPERATION_UNSPECIFIED: 'gray', OPERATION_CREATE: 'green', OPERATION_TOUCH: 'blue', OPERATION_DELETE: 'red' } as const

export const Operation = ({ of = 'OPERATION_UNSPECIFIED', planned }: { of: RelationshipUpdateJson['operation']; planned?: boolean }) =>
  <Badge variant="light" color={planned ? 'gray' : hues[of]} className="app-no-shrink">{planned ? t.planned[of] : texts.watch.operations[of]}</Badge>

/** Updates lists the first of a total number of updates. Planned ones have not been written. */
export const Updates = ({ first, total, planned }: { first: RelationshipUpdateJson[]; total: number; planned?: boolean }) => (
  <Stack gap={4} role="group" aria-label={t.updates}>
    {first.map((u, i) => <Group key={i} gap="xs" wrap="nowrap"><Operation of={u.operation} planned={planned} /><Said of={u.relationship ?? {}} /></Group>)}
    {total > first.length && <Text size="sm" c="dimmed">{t.moreUpdates(total - first.length)}</Text>}
  </Stack>
)
