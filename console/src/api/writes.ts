// The writes of relationships, to the main schema or to a store, and their outcomes.
import { useRef } from 'react'
import { parseFilter, toRequest } from '../lib/filter'
import { imported, refusals, type Imported, type Line } from '../lib/importer'
import type { Item } from '../lib/items'
import { parseObject } from '../lib/relationship'
import { texts } from '../lib/texts'
import { useFollowing } from '../lib/useFollowing'
import { post, type Options } from './client'
import { isApiError, isIncomplete, ownError, writtenBefore } from './errors'
import type { RelationshipJson } from './gen/authzed/api/v1/core_pb'
import type { RelationshipFilterJson } from './gen/authzed/api/v1/permission_service_pb'
import type { PlanWriteResponseJson, ProposedWriteJson } from './gen/pemba/v1/access_service_pb'
import type { FindChangeResponseJson } from './gen/pemba/v1/change_service_pb'
import type { DeleteObjectResponseJson, ImportUpdatesResponseJson, WriteBulkResponseJson } from './gen/pemba/v1/transaction_service_pb'
import { allowances, keptBansOf, sizeOf, usePlannedChange, type Attempt, type Planned, type WithPlan } from './plans'
import { update, write } from './relationships'

const t = texts.relationships

type PlannedWrite = Planned & PlanWriteResponseJson

/** Written is the server's result. */
type Written = { count: number; imported?: Imported; remark?: string }

/** Write is a change of relationships. It is unplanned if the server cannot plan its proposal. */
export type Write = {
  proposal: Proposal
  unplanned?: boolean
  run: (shown: PlannedWrite, attempt: Attempt) => Promise<Written>
  report: (count: number) => string
}
type Proposal = { write: ProposedWriteJson; skipRefused?: boolean; storeId?: string }

/** Outcome is a change that was written. */
export type Outcome = {
  text: string
  planned: Planned
  /** items are the selected rows that it has deleted. */
  items?: readonly Item[]
  /** error is set if the change is incomplete. */
  error?: unknown
  /** revision finds one revision of the change. It is missing if Undo cannot be offered. */
  revision?: () => Promise<string>
}

const inStore = (storeId: string | undefined, o: Options): Options =>
  storeId ? { ...o, headers: { ...o.headers, 'Pemba-Store': storeId } } : o

/** planWrite also plans a delete that the server refuses for its gains, so that the dialog can name them all. */
export async function planWrite(proposal: Proposal, o: Options): Promise<PlannedWrite> {
  const { storeId, ...request } = proposal
  try {
    const r = await post<WithPlan<PlanWriteResponseJson>>('/pemba/v1/access/plan-write', request, inStore(storeId, o))
    const refused = new Set(r.refused?.map((item) => Number(item.index ?? 0)))
    const write = { ...request.write, updates: request.write.updates?.filter((_, i) => !refused.has(i)) }
    // At the revision of the plan, the comparison is the same before and after the write.
    const compared = { write, digest: r.plan.digest, headers: o.headers, consistency: { atExactSnapshot: r.plan.readAt } }
    return sizeOf(r.plan) > 0 ? { ...r, compared } : r
  } catch (e) {
    if (!isApiError(e) || e.reason !== 'WOULD_GRANT' || o.headers?.[allowances.gain]) throw e
    return { ...(await planWrite(proposal, { ...o, headers: { ...o.headers, [allowances.gain]: 'true' } })), needsGain: true }
  }
}

/**
 * recheck precedes a write that names its relationships, for which the server takes no digest. Like the server, it
 * accepts an empty plan, so that a write can be repeated after a lost response. It returns the size of the plan.
 */
async function recheck(proposal: Proposal, shown: Planned, o: Options): Promise<number> {
  const { plan } = await planWrite(proposal, o)
  if (plan.digest !== shown.plan.digest && sizeOf(plan) > 0) throw ownError('PLAN_CHANGED', texts.plan.changed)
  return sizeOf(plan)
}

export function deleteRows(rows: RelationshipJson[]): Write {
  const proposal = { write: { updates: rows.map((r) => update('delete', r)) } }
  return {
    proposal,
    report: (n) => (n === 1 && rows.length === 1 ? t.deleted : t.bulkDone(n)),
    run: async (shown, { headers }) => {
      const count = await recheck(proposal, shown, { headers })
      await write(proposal.write, { headers })
      return { count }
    },
  }
}

export const deleteMatching = (relationshipFilter: RelationshipFilterJson, storeId?: string): Write => ({
  proposal: { write: { deletes: [relationshipFilter] }, storeId },
  report: storeId ? (n) => texts.stores.deleted(texts.stores.size(String(n))) : t.bulkDone,
  run: async (shown, attempt) => {
    const request = { delete: { relationshipFilter }, expectedDigest: shown.plan.digest }
    const r = await post<WriteBulkResponseJson>('/pemba/v1/transactions/delete-matching', request, inStore(storeId, attempt))
    return { count: Number(r.deleted ?? 0) }
  },
})

/** deleteObject deletes an object, given as TYPE:ID, as resource and as subject. */
export const deleteObject = (object: string): Write => ({
  proposal: { write: { atomic: true, deletes: [object, '@' + object].map((f) => toRequest(parseFilter(f))) } },
  report: (n) => t.deleteObject.done(object, n),
  run: async (shown, { headers }) => {
    const request = { object: parseObject(object), expectedDigest: shown.plan.digest }
    const r = await post<DeleteObjectResponseJson>('/pemba/v1/objects/delete', request, { headers })
    const remark = sizeOf(shown.plan) + keptBansOf(shown.plan) === 0 ? t.deleteObject.none : ''
    return { count: Number(r.deleted ?? 0), remark: r.keptInPortal ? t.deleteObject.keptInPortal : remark }
  },
})

/** importLines sends everything at once, because only the server can split it safely. The mode create refuses lines that exist. */
export function importLines(lines: Line[], mode: 'touch' | 'create'): Write {
  const proposal = { write: { updates: lines.map((l) => update(mode, l.relationship)) }, skipRefused: true }
  const items = lines.map((l) => l.text)
  return {
    proposal,
    report: t.importOutcome,
    run: async (shown, attempt) => {
      const count = await recheck(proposal, shown, attempt)
      const failed = refusals(items, shown.refused)
      // A second import would refuse the lines that the first has created.
      if (attempt.repeated && count === 0) return { count, imported: { done: lines.length - failed.length, failed } }
      const r = await post<ImportUpdatesResponseJson>('/pemba/v1/transactions/import-updates', proposal.write, attempt)
      return { count, imported: imported(items, r) }
    },
  }
}

/** newChangeId makes the 16 digits that mark all attempts as one change, so that Undo finds it and includes those without effect. */
const newChangeId = (): string => Array.from(crypto.getRandomValues(new Uint8Array(16)), (n) => (n % 16).toString(16)).join('')

async function findChange(changeId: string): Promise<string> {
  const run = (await post<FindChangeResponseJson>('/pemba/v1/changes/find', { changeIds: [changeId] })).runs?.at(-1)
  if (!run?.firstRevision) throw new Error(texts.changes.undo.nothing)
  return run.firstRevision
}

/** useWrite plans a write, if there is one. onOutcome also learns of one that is incomplete, or ends after its dialog. */
export function useWrite(w: Write | undefined, onOutcome: (o: Outcome) => void) {
  const [changeId] = useFollowing(JSON.stringify([w?.proposal]), newChangeId())
  const earlier = useRef(new Map<string, Outcome>()) // an attempt without effect must not replace its warnings and its Undo
  const report = (planned: Planned, { count, remark }: Written, attempt: Attempt, error?: unknown) => {
    // If a repetition finds nothing to do, the attempt whose response was lost has written the plan.
    const n = count || (attempt.repeated ? sizeOf(planned.plan) : 0)
    const text = [w?.report(n), remark].filter(Boolean).join(' ')
    if (n > 0) earlier.current.set(changeId, { text, planned, revision: () => findChange(changeId) })
    onOutcome({ ...(earlier.current.get(changeId) ?? { text, planned: { plan: { keptBans: planned.plan.keptBans } } }), error })
  }
  return usePlannedChange({
    input: w?.proposal,
    plan: w && (async (o): Promise<PlannedWrite> => (w.unplanned ? { plan: {} } : planWrite(w.proposal, o))),
    write: async (shown, attempt) => {
      try {
        const written = await w?.run(shown, { ...attempt, headers: { ...attempt.headers, 'Pemba-Change-Id': changeId } })
        if (written) report(shown, written, attempt)
        return written
      } catch (e) {
        if (isIncomplete(e)) report(shown, { count: writtenBefore(e) }, attempt, e)
        if (e === attempt.signal.reason) onOutcome({ text: texts.plan.stopped, planned: shown, error: e })
        throw e
      }
    },
  })
}
