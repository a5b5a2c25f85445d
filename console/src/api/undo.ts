import { use, useState } from 'react'
import { texts } from '../lib/texts'
import { post, stream } from './client'
import { learn } from './freshness'
import type { PlanUndoResponseJson, UndoResponseJson, UndoSelectionJson, UndoSummaryJson } from './gen/pemba/v1/change_service_pb'
import { InStore } from './inStore'
import { usePlannedChange, type WithPlan } from './plans'

/** selectionOf selects exactly these revisions, as few ranges as possible. */
export function selectionOf(revisions: readonly string[]): UndoSelectionJson {
  const ranges: { first: string; last: string }[] = []
  for (const r of revisions.toSorted((a, b) => Number(BigInt(a) - BigInt(b)))) {
    const previous = ranges.at(-1)
    if (previous && BigInt(r) <= BigInt(previous.last) + 1n) previous.last = r
    else ranges.push({ first: r, last: r })
  }
  return { revisions: ranges }
}

export const countRevisions = ({ revisions = [] }: UndoSelectionJson): number =>
  revisions.reduce((n, { first = '0', last = '0' }) => n + Math.max(Number(last) - Number(first), 0) + 1, 0)

export const undoCounts = ['restored', 'reverted', 'deleted'] as const
export const updatesOf = (s: UndoSummaryJson | undefined): number => undoCounts.reduce((n, field) => n + Number(s?.[field] ?? 0), 0)

/** useUndo plans and undoes the selected changes. It succeeds only if the server reports completion. */
export function useUndo(selection: UndoSelectionJson) {
  const storeId = use(InStore)
  const [progress, setProgress] = useState<UndoResponseJson>()
  const undo = usePlannedChange({
    input: [storeId, selection],
    plan: async (o) => {
      const r = await post<WithPlan<PlanUndoResponseJson>>('/pemba/v1/changes/plan-undo', { selection, storeId }, o)
      // The token makes a new plan start a new comparison.
      const compared = { undo: selection, consistency: { atLeastAsFresh: r.readAt } }
      return { ...r, compared: updatesOf(r.summary) > 0 ? compared : undefined }
    },
    write: async (shown, { headers, repeated }) => {
      setProgress(undefined)
      for await (const m of stream<UndoResponseJson>('POST', '/pemba/v1/changes/undo', { selection, storeId, expectedDigest: shown.plan.digest }, { headers })) {
        learn(m)
        setProgress(m)
        // If a repetition finds nothing to do, the attempt whose response was lost has written the plan.
        if (m.complete) return (repeated && updatesOf(m.summary) === 0 ? shown.summary : m.summary) ?? {}
      }
      throw new Error(texts.changes.undo.cutOff)
    },
  })
  return { undo, progress }
}
