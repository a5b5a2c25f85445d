import { Text } from '@mantine/core'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import { update, useWrite, type Deletion } from '../../api/relationships'
import { Comparison } from '../../components/Comparison'
import { Confirm } from '../../components/Confirm'
import { Dialog } from '../../components/Dialog'
import { History } from '../../components/History'
import { Said } from '../../components/Said'
import type { Filter } from '../../lib/filter'
import { relationshipText } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { BulkDelete } from './BulkDelete'
import { DeleteObject } from './DeleteObject'
import { EditForm } from './EditForm'
import { Export } from './Export'
import { Import } from './Import'

const t = texts.relationships
const shown = 10

/** Open is the dialog that lies over the page. */
export type Open =
  | { kind: 'edit'; relationship?: RelationshipJson }
  | { kind: 'delete' | 'history'; relationship: RelationshipJson }
  | { kind: 'selected'; rows: RelationshipJson[] }
  | { kind: 'bulk' | 'object' | 'import' | 'export' }

export function Dialogs({ open, filter, onClose, onDeleted }: { open: Open | undefined; filter: Filter; onClose: () => void; onDeleted: (d: Deletion) => void }) {
  const write = useWrite()
  const erase = async (rows: RelationshipJson[]) => {
    const { writtenAt } = await write.mutateAsync({ updates: rows.map((r) => update('delete', r)) })
    onDeleted({ text: rows.length === 1 ? t.deleted : t.bulkDone(rows.length), tokens: writtenAt ? [writtenAt] : [] })
  }
  if (!open) return null
  switch (open.kind) {
    case 'edit':
      return <Dialog opened onClose={onClose} title={open.relationship ? t.editTitle : t.addTitle} size="lg"><EditForm filter={filter} {...(open.relationship ? { relationship: open.relationship } : {})} onDone={onClose} /></Dialog>
    case 'history':
      return <Dialog opened onClose={onClose} title={texts.workbench.history.title} size="lg"><Said of={open.relationship} /><History relationship={open.relationship} /></Dialog>
    case 'delete':
    case 'selected': {
      const rows = 'rows' in open ? open.rows : [open.relationship]
      return (
        <Confirm opened onClose={onClose} title={t.deleteTitle(rows.length)} action={t.delete} size="lg" onConfirm={() => erase(rows)}>
          {rows.slice(0, shown).map((r) => <Said key={relationshipText(r)} of={r} />)}
          {rows.length > shown && <Text size="sm">{t.bulkEffect(rows.length, false)}</Text>}
          <Comparison request={{ write: { updates: rows.map((r) => update('delete', r)) } }} />
        </Confirm>
      )
    }
    case 'bulk':
      return <Dialog opened onClose={onClose} title={t.bulkTitle} size="lg"><BulkDelete filter={filter} onDeleted={onDeleted} onDone={onClose} /></Dialog>
    case 'object':
      return <Dialog opened onClose={onClose} title={t.deleteObject.title} size="lg"><DeleteObject onDeleted={onDeleted} onDone={onClose} /></Dialog>
    case 'import':
      return <Dialog opened onClose={onClose} title={t.importTitle} size="lg"><Import onDone={onClose} /></Dialog>
    case 'export':
      return <Dialog opened onClose={onClose} title={t.exportTitle}><Export filter={filter} onDone={onClose} /></Dialog>
  }
}
