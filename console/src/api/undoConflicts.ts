// A conflict names only the last revision that decided a relationship, so each run of a job hides the one before.
// The command line resolves that in the same way, in relationship_undo_wider.go.
import { texts } from '../lib/texts'
import { post } from './client'
import type { PlanUndoResponseJson, UndoConflictJson, UndoSelectionJson, UndoSummaryJson } from './gen/pemba/v1/change_service_pb'

const maxRanges = 1000 // of a selection

/** ConflictGroup has the listed conflicts with one cause. */
export type ConflictGroup = [UndoConflictJson, ...UndoConflictJson[]]

/** groupConflicts returns the largest group first. */
export function groupConflicts({ conflicts = [] }: UndoSummaryJson): ConflictGroup[] {
  const groups = new Map<string | undefined, ConflictGroup>()
  for (const c of conflicts) {
    const cause = c.unsafe ? 'unsafe' : c.revision
    const group = groups.get(cause)
    if (group) group.push(c)
    else groups.set(cause, [c])
  }
  return [...groups.values()].toSorted((a, b) => b.length - a.length)
}

/** isLaterChange reports whether selecting the revision of a conflict can resolve it. */
export const isLaterChange = (c: UndoConflictJson): boolean => !c.unsafe && Number(c.revision ?? 0) > 0

function conflictKey({ relationship }: UndoConflictJson): string {
  const { resource, relation, subject } = relationship ?? {}
  const { object, optionalRelation } = subject ?? {}
  return [resource?.objectType, resource?.objectId, relation, object?.objectType, object?.objectId, optionalRelation].join(' ')
}

/** selectedRelationships counts those that the selected revisions have changed, whatever their outcome. */
function selectedRelationships(s: UndoSummaryJson): number {
  const counts = [s.restored, s.reverted, s.deleted, s.unchanged, s.expired, s.conflicted, s.excluded]
  return counts.reduce((sum, count) => sum + Number(count ?? 0), 0) - Number(s.inheritedBans ?? 0)
}

/**
 * blockingConflicts returns the conflicts of a wider plan that are known to concern the original one.
 * A revision that conflicts only with an added one, as an offboarding may, has no part in the mistake.
 */
export function blockingConflicts(wider: UndoSummaryJson, original: UndoSummaryJson): UndoConflictJson[] {
  const { conflicts = [] } = wider
  const skipped = new Set(original.conflicts?.map(conflictKey))
  const hasUnlisted = Number(original.conflicted ?? 0) > skipped.size
  if (hasUnlisted && selectedRelationships(wider) <= selectedRelationships(original)) return conflicts
  return conflicts.filter((c) => skipped.has(conflictKey(c)))
}

/** remainingConflicts is an upper bound for the blocking conflicts, including those that are not listed. */
function remainingConflicts(wider: UndoSummaryJson, original: UndoSummaryJson): number {
  const unlisted = Number(wider.conflicted ?? 0) - (wider.conflicts?.length ?? 0)
  return unlisted + blockingConflicts(wider, original).length
}

type Planner = (selection: UndoSelectionJson) => Promise<PlanUndoResponseJson>

export type WiderUndo = { selection: UndoSelectionJson; overrides: ConflictGroup[]; original: UndoSummaryJson }

/**
 * widen adds the conflicting revisions of as few actors as it can, so that undoing a job keeps the revocations of others.
 * current is the plan of the initial selection, and original the plan before any revision was added.
 */
export async function widen(
  initial: UndoSelectionJson,
  current: UndoSummaryJson,
  original: UndoSummaryJson,
  storeId: string | undefined,
  signal: AbortSignal,
): Promise<WiderUndo> {
  const plan: Planner = (selection) => post<PlanUndoResponseJson>('/pemba/v1/changes/plan-undo', { selection, storeId }, { signal })
  const actors = new Set<string | undefined>()
  const overrides: ConflictGroup[] = []
  let selection = initial
  let summary = current
  for (;;) {
    const improved = !summary.unsafe && remainingConflicts(summary, original) < remainingConflicts(current, original)
    const groups = groupConflicts({ conflicts: blockingConflicts(summary, original) })
    const open = groups.filter(([c]) => isLaterChange(c) && !overrides.some(([o]) => o.revision === c.revision))
    if (!improved && open[0] && !open.some(([c]) => actors.has(c.actor))) actors.add(open[0][0].actor)
    const added = open.filter(([c]) => actors.has(c.actor))
    if (added.length === 0) {
      if (!improved && !summary.unsafe?.safeSelection) throw new Error(texts.changes.undo.noWider)
      // Any change to another relationship may be an offboarding: a new membership can be a ban.
      const exceedsMistake = overrides.length > 0 && selectedRelationships(summary) > selectedRelationships(original)
      if (exceedsMistake) throw new Error(texts.changes.undo.mayOffboard)
      return { selection, overrides, original }
    }
    overrides.push(...added)
    // A range would not select a revision that changed nothing.
    const revisions = [...(selection.revisions ?? []), ...added.map(([c]) => ({ first: c.revision, last: c.revision }))]
    if (revisions.length > maxRanges) throw new Error(texts.changes.undo.tooManyLater)
    selection = { ...selection, revisions }
    summary = (await plan(selection)).summary ?? {}
  }
}
