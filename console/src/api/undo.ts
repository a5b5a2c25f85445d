import { use, useState } from 'react'
import { texts } from '../lib/texts'
import { post, stream } from './client'
import { learn } from './freshness'
import type { PlanUndoResponseJson, UndoResponseJson, UndoSelectionJson, UndoSummaryJson } from './gen/pemba/v1/change_service_pb'
import { confirmed, InStore } from './inStore'
import { planOf, usePlannedChange } from './plans'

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

/** excluding fails if a server has ignored the excluded subjects of a selection. */
function excluding<T extends { summary?: UndoSummaryJson }>(response: T, selection: UndoSelectionJson): T {
  if (selection.excludedSubjects?.length && response.summary?.excluded === undefined) throw new Error(texts.changes.undo.exclusionIgnored)
  return response
}

/** useUndo plans and undoes the selected changes. It succeeds only if the server reports completion. */
export function useUndo(selection: UndoSelectionJson) {
  const storeId = use(InStore)
  const [progress, setProgress] = useState<UndoResponseJson>()
  const undo = usePlannedChange({
    key: ['undo', storeId, selection],
    plan: async (signal) => {
      const answer = await post<PlanUndoResponseJson>('/pemba/v1/changes/plan-undo', { selection, storeId }, { signal })
      return { ...excluding(confirmed(answer, storeId), selection), plan: planOf(answer) }
    },
    write: async (shown) => {
      setProgress(undefined)
      for await (const m of stream<UndoResponseJson>('POST', '/pemba/v1/changes/undo', { selection, storeId, expectedDigest: shown.plan.digest })) {
        learn(confirmed(m, storeId))
        setProgress(excluding(m, selection))
        if (m.complete) return m.summary ?? {}
      }
      throw new Error(texts.changes.undo.cutOff)
    },
  })
  return { undo, progress }
}
