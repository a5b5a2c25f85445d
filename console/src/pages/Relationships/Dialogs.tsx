import { Text } from '@mantine/core'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import { deleteMatching, deleteRows, type Outcome } from '../../api/writes'
import { Affected } from '../../components/Affected'
import { Dialog } from '../../components/Dialog'
import { History } from '../../components/History'
import { Said } from '../../components/Said'
import { filterText, toRequest, type Filter } from '../../lib/filter'
import { decodeObjects } from '../../lib/ids'
import type { Item } from '../../lib/items'
import { texts } from '../../lib/texts'
import { Delete, DeleteObject, type DeleteProps } from './Delete'
import { EditForm } from './EditForm'
import { Export } from './Export'
import { Import } from './Import'

const t = texts.relationships
const listedRows = 10

/** Open is the dialog that lies over the page. */
export type Open =
  | { kind: 'edit'; relationship?: RelationshipJson }
  | { kind: 'delete' | 'history'; relationship: RelationshipJson }
  | { kind: 'selected'; rows: RelationshipJson[]; items: Item[] }
  | { kind: 'bulk' | 'object' | 'import' | 'export' }

const initialOf = (f: Filter) => ({
  resource: f.type && `${f.type}:${f.id.endsWith('%') ? '' : f.id}`, relation: f.relation, subject: f.subjectType && `${f.subjectType}:${f.subjectId}`,
})

export function Dialogs({ open, filter, onClose, onOutcome }: { open: Open | undefined; filter: Filter; onClose: () => void; onOutcome: (o: Outcome) => void }) {
  if (!open) return null
  const deleting: DeleteProps = { onOutcome, onClose, adding: (gainer, onBanned, close) => <EditForm initial={gainer} banning onOutcome={onBanned} onClose={close} /> }
  switch (open.kind) {
    case 'edit':
      return <EditForm initial={initialOf(filter)} relationship={open.relationship} onOutcome={onOutcome} onClose={onClose} />
    case 'history':
      return <Dialog opened onClose={onClose} title={texts.workbench.history.title} size="lg"><Said of={open.relationship} /><History relationship={open.relationship} /></Dialog>
    case 'delete':
    case 'selected': {
      const rows = 'rows' in open ? open.rows : [open.relationship]
      const items = 'items' in open ? open.items : []
      // The plan lists only its first updates, and does not say which of them the table hides.
      const planSuffices = items.length <= listedRows && !items.some((i) => i.hidden)
      return (
        <Dialog opened onClose={onClose} title={t.deleteTitle(rows.length)} size="lg">
          <Delete write={deleteRows(rows)} examples={planSuffices ? listedRows : undefined} onOutcome={(o) => onOutcome(o.revision ? { ...o, items } : o)} onClose={onClose}>
            {!planSuffices && <Affected title={texts.selection.label} items={items} />}
          </Delete>
        </Dialog>
      )
    }
    case 'bulk':
      return <Dialog opened onClose={onClose} title={t.bulkTitle} size="lg"><Delete {...deleting} write={deleteMatching(toRequest(filter))} stoppable><Text className="app-mono" size="sm">{decodeObjects(filterText(filter))}</Text></Delete></Dialog>
    case 'object':
      return <Dialog opened onClose={onClose} title={t.deleteObject.title} size="lg"><DeleteObject {...deleting} /></Dialog>
    case 'import':
      return <Dialog opened onClose={onClose} title={t.importTitle} size="lg"><Import onOutcome={onOutcome} onClose={onClose} /></Dialog>
    case 'export':
      return <Dialog opened onClose={onClose} title={t.exportTitle}><Export filter={filter} onDone={onClose} /></Dialog>
  }
}
