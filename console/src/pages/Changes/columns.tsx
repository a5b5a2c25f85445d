import { use } from 'react'
import type { RevisionChangesJson } from '../../api/gen/pemba/v1/change_service_pb'
import { InStore } from '../../api/inStore'
import { PortalNames } from '../../api/portal/names'
import { Claim, claimOf } from '../../components/Claim'
import { withoutOptions } from '../../api/messages'
import type { Column } from '../../components/DataTable'
import { Named } from '../../components/Named'
import { Said } from '../../components/Said'
import { Instant } from '../../components/When'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'

const t = texts.changes

export const revisionOf = (c: RevisionChangesJson): string => c.revision ?? '0'
export const refusalOf = (c: RevisionChangesJson): string => (c.undoRefusal ? withoutOptions(c.undoRefusal) : '')

/** Summary counts what a revision changed: "2 created, 1 deleted". */
export function Summary({ of: c }: { of: RevisionChangesJson }) {
  const schema = use(InStore) ? t.inStore.model : t.kinds.schema
  const counted = (['created', 'replaced', 'deleted', 'tuples', 'documents'] as const).filter((field) => Number(c[field] ?? 0) > 0)
  const undoes = c.metadata?.['undoes']
  return [
    c.schema && schema,
    ...counted.map((field) => t.counts[field === 'deleted' && c.expiry ? 'expired' : field](c[field] ?? '0')),
    typeof undoes === 'string' && t.undoes(undoes),
  ].filter(Boolean).join(', ')
}

function Author({ of: c }: { of: RevisionChangesJson }) {
  const actor = c.actor ? <PortalNames value><Named of={c.actor} /></PortalNames> : <span className="app-step-kind">{texts.workbench.history.nobody}</span>
  return <>{actor}<Claim of={claimOf(c.metadata)} /></>
}

export const columns: Column<RevisionChangesJson>[] = [
  { id: 'revision', phone: 'folded', header: t.columns.revision, width: '90px', cell: revisionOf },
  { id: 'time', phone: 'summary', header: t.columns.time, width: 'minmax(130px, 1fr)', cell: (c) => c.time && <Instant at={c.time} /> },
  { id: 'actor', phone: 'summary', header: t.columns.actor, width: 'minmax(160px, 1fr)', cell: (c) => <Author of={c} /> },
  { id: 'counts', phone: 'title', header: t.columns.counts, width: 'minmax(120px, 1fr)', cell: (c) => <Summary of={c} /> },
  { id: 'example', phone: 'title', header: t.columns.example, width: 'minmax(240px, 2.5fr)', cell: (c) => c.examples?.[0]?.relationship && <Said brief of={c.examples[0].relationship} deleted={c.examples[0].operation === 'OPERATION_DELETE'} /> },
]

export const undoColumn = (onUndo: (c: RevisionChangesJson) => void): Column<RevisionChangesJson> => ({
  id: 'undo', header: t.undo.action, width: '80px',
  cell: (c) => <WriteButton size="compact-sm" variant="default" reason={refusalOf(c)} aria-label={t.undo.revision(revisionOf(c))} onClick={() => onUndo(c)}>{t.undo.action}</WriteButton>,
})
