import { Text } from '@mantine/core'
import { deleteMatching, deleteRows, useDelete } from '../../api/deletes'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import type { Outcome } from '../../api/plans'
import { filterText, type Filter } from '../../lib/filter'
import { texts } from '../../lib/texts'
import { DeleteForm } from './DeleteForm'

const t = texts.relationships
const listedRows = 10

type Props = { onOutcome: (o: Outcome) => void; onDone: () => void }

/** BulkDelete deletes what a filter selects. */
export function BulkDelete({ filter, onOutcome, onDone }: Props & { filter: Filter }) {
  const change = useDelete(deleteMatching(filter), onOutcome)
  return (
    <DeleteForm change={change} what={t.bulk} stoppable onDone={onDone}>
      <Text className="app-mono" size="sm">{filterText(filter)}</Text>
    </DeleteForm>
  )
}

/** DeleteRows deletes rows of the table. */
export function DeleteRows({ rows, onOutcome, onDone }: Props & { rows: RelationshipJson[] }) {
  const change = useDelete(deleteRows(rows), onOutcome)
  return <DeleteForm change={change} what={t.delete} examples={listedRows} onDone={onDone} />
}
