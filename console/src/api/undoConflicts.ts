// A conflict names only the last revision that decided a relationship, so each run of a job hides the one before.
// The command line resolves that in the same way, in relationship_undo_wider.go.
import { texts } from '../lib/texts'
import { post } from './client'
import type {
  PlanUndoResponseJson,
  SubjectDeletionJson,
  UndoConflictJson,
  UndoSelectionJson,
  UndoSummaryJson,
} from './gen/pemba/v1/change_service_pb'

const t = texts.changes.undo
const maxRanges = 1000 // of a selection

/** ConflictGroup has the listed conflicts with one cause. */
export type ConflictGroup = [UndoConflictJson, ...UndoConflictJson[]]

/** groupConflicts returns the largest group first. */
export function groupConflicts({ conflicts = [] }: UndoSummaryJson): ConflictGroup[] {
  const groups = new Map<string | undefined, ConflictGroup>()
  for (const c of conflicts) {
    let cause = c.revision
    if (c.unsafe) cause = 'unsafe'
    if (c.leaver) cause = 'leaver'
    const group = groups.get(cause)
    if (group) group.push(c)
    else groups.set(cause, [c])
  }
  return [...groups.values()].toSorted((a, b) => b.length - a.length)
}

/** isLaterChange reports whether selecting the revision of a conflict can resolve it. */
export const isLaterChange = (c: UndoConflictJson): boolean => !c.unsafe && !c.leaver && Number(c.revision ?? 0) > 0

/** keptDeletions are the unselected revisions that deleted a whole subject. They may be offboardings, so none is ever added. */
export const keptDeletions = (s: UndoSummaryJson): SubjectDeletionJson[] => s.subjectDeletions?.filter((d) => !d.selected) ?? []

/** offersIneffective reports whether selecting the revisions without effect helps, and adds no subject deletion. */
export function offersIneffective(s: UndoSummaryJson): boolean {
  const { conflicts = [] } = s
  // A conflict that is not ineffective lies outside the ranges, or has another actor.
  const staysOut = (d: SubjectDeletionJson) => conflicts.some((c) => c.revision === d.revision && !c.ineffective)
  return conflicts.some((c) => c.ineffective) && keptDeletions(s).every(staysOut)
}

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
function blockingConflicts(wider: UndoSummaryJson, original: UndoSummaryJson): UndoConflictJson[] {
  const { conflicts = [] } = wider
  const skipped = new Set(original.conflicts?.map(conflictKey))
  const hasUnlisted = Number(original.conflicted ?? 0) > skipped.size
  if (hasUnlisted && selectedRelationships(wider) <= selectedRelationships(original)) return conflicts
  return conflicts.filter((c) => skipped.has(conflictKey(c)))
}

/** selectableConflicts are the blocking conflicts whose revisions may be added. */
export function selectableConflicts(wider: UndoSummaryJson, original: UndoSummaryJson): UndoConflictJson[] {
  const kept = new Set(keptDeletions(wider).map((d) => d.revision))
  return blockingConflicts(wider, original).filter((c) => isLaterChange(c) && !kept.has(c.revision))
}

/** remainingConflicts is an upper bound for the blocking conflicts, including those that are not listed. */
function remainingConflicts(wider: UndoSummaryJson, original: UndoSummaryJson): number {
  const unlisted = Number(wider.conflicted ?? 0) - (wider.conflicts?.length ?? 0)
  return unlisted + blockingConflicts(wider, original).length
}

type Planner = (selection: UndoSelectionJson) => Promise<PlanUndoResponseJson>

export type WiderUndo = { selection: UndoSelectionJson; overrides: ConflictGroup[]; original: UndoSummaryJson }

/** NoWiderUndo says why no selection is suggested. deletions are those that the search has revealed. */
export type NoWiderUndo = { advice: string; deletions: SubjectDeletionJson[] }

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
): Promise<WiderUndo | NoWiderUndo> {
  const plan: Planner = (selection) => post<PlanUndoResponseJson>('/pemba/v1/changes/plan-undo', { selection, storeId }, { signal })
  const actors = new Set<string | undefined>()
  const overrides: ConflictGroup[] = []
  let selection = initial
  let summary = current
  const known = new Set(current.subjectDeletions?.map((d) => d.revision))
  const selected = new Set(current.subjectDeletions?.filter((d) => d.selected).map((d) => d.revision))
  const refuse = (advice: string): NoWiderUndo => {
    const deletions = summary.subjectDeletions?.filter((d) => !known.has(d.revision)) ?? []
    return { advice, deletions }
  }
  for (;;) {
    // Another actor's revision can bring in that actor's other revisions in a range.
    if (summary.subjectDeletions?.some((d) => d.selected && !selected.has(d.revision))) return refuse(t.mayOffboard)
    const improved = !summary.unsafe && remainingConflicts(summary, original) < remainingConflicts(current, original)
    const groups = groupConflicts({ conflicts: selectableConflicts(summary, original) })
    const open = groups.filter(([c]) => !overrides.some(([o]) => o.revision === c.revision))
    if (!improved && open[0] && !open.some(([c]) => actors.has(c.actor))) actors.add(open[0][0].actor)
    const added = open.filter(([c]) => actors.has(c.actor))
    if (added.length === 0) {
      if (!improved && !summary.unsafe?.safeSelection) return refuse(keptDeletions(summary).length > 0 ? t.onlyDeletions : t.noWider)
      // Any change to another relationship may be an offboarding: a new membership can be a ban.
      const exceedsMistake = overrides.length > 0 && selectedRelationships(summary) > selectedRelationships(original)
      const besideOffboarding = overrides.length > 0 && keptDeletions(summary).length > 0
      if (exceedsMistake || besideOffboarding) return refuse(t.mayOffboard)
      return { selection, overrides, original }
    }
    overrides.push(...added)
    // A range would not select a revision that changed nothing.
    const revisions = [...(selection.revisions ?? []), ...added.map(([c]) => ({ first: c.revision, last: c.revision }))]
    if (revisions.length > maxRanges) return refuse(t.tooManyLater)
    selection = { ...selection, revisions }
    summary = (await plan(selection)).summary ?? {}
  }
}
