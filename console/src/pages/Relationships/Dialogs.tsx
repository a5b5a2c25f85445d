import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import type { Outcome } from '../../api/plans'
import { Dialog } from '../../components/Dialog'
import { History } from '../../components/History'
import { Said } from '../../components/Said'
import type { Filter } from '../../lib/filter'
import type { Item } from '../../lib/items'
import { texts } from '../../lib/texts'
import { BulkDelete, DeleteRows } from './BulkDelete'
import { DeleteObject } from './DeleteObject'
import { EditForm } from './EditForm'
import { Export } from './Export'
import { Import } from './Import'

const t = texts.relationships

/** Open is the dialog that lies over the page. */
export type Open =
  | { kind: 'edit'; relationship?: RelationshipJson }
  | { kind: 'delete' | 'history'; relationship: RelationshipJson }
  | { kind: 'selected'; rows: RelationshipJson[]; items: Item[] }
  | { kind: 'bulk' | 'object' | 'import' | 'export' }

export function Dialogs({ open, filter, onClose, onOutcome }: { open: Open | undefined; filter: Filter; onClose: () => void; onOutcome: (o: Outcome) => void }) {
  if (!open) return null
  switch (open.kind) {
    case 'edit':
      return <Dialog opened onClose={onClose} title={open.relationship ? t.editTitle : t.addTitle} size="lg"><EditForm filter={filter} {...(open.relationship ? { relationship: open.relationship } : {})} onDone={onClose} /></Dialog>
    case 'history':
      return <Dialog opened onClose={onClose} title={texts.workbench.history.title} size="lg"><Said of={open.relationship} /><History relationship={open.relationship} /></Dialog>
    case 'delete':
    case 'selected': {
      const rows = 'rows' in open ? open.rows : [open.relationship]
      return <Dialog opened onClose={onClose} title={t.deleteTitle(rows.length)} size="lg"><DeleteRows rows={rows} items={'items' in open ? open.items : []} onOutcome={onOutcome} onDone={onClose} /></Dialog>
    }
    case 'bulk':
      return <Dialog opened onClose={onClose} title={t.bulkTitle} size="lg"><BulkDelete filter={filter} onOutcome={onOutcome} onDone={onClose} /></Dialog>
    case 'object':
      return <Dialog opened onClose={onClose} title={t.deleteObject.title} size="lg"><DeleteObject onOutcome={onOutcome} onDone={onClose} /></Dialog>
    case 'import':
      return <Dialog opened onClose={onClose} title={t.importTitle} size="lg"><Import onOutcome={onOutcome} onDone={onClose} /></Dialog>
    case 'export':
      return <Dialog opened onClose={onClose} title={t.exportTitle}><Export filter={filter} onDone={onClose} /></Dialog>
  }
}
