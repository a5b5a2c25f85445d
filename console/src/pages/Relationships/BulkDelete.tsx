import { Text } from '@mantine/core'
import { deleteMatching, deleteRows, useDelete } from '../../api/deletes'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import type { Outcome } from '../../api/plans'
import { Affected } from '../../components/Affected'
import { filterText, type Filter } from '../../lib/filter'
import type { Item } from '../../lib/items'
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

/** DeleteRows deletes rows of the table. items describe them, if they come from the selection. */
export function DeleteRows({ rows, items, onOutcome, onDone }: Props & { rows: RelationshipJson[]; items: Item[] }) {
  const change = useDelete(deleteRows(rows), (o) => onOutcome(o.revision && !o.interrupted ? { ...o, items } : o))
  // The plan lists only its first updates, and does not say which of them the table hides.
  const planSuffices = items.length <= listedRows && !items.some((i) => i.hidden)
  return (
    <DeleteForm change={change} what={t.delete} examples={planSuffices ? listedRows : undefined} onDone={onDone}>
      {!planSuffices && <Affected title={texts.selection.label} items={items} />}
    </DeleteForm>
  )
}
