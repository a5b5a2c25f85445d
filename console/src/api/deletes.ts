// The three ways to delete relationships of the main schema.
import { parseFilter, toRequest, type Filter } from '../lib/filter'
import { parseObject } from '../lib/relationship'
import { texts } from '../lib/texts'
import { post } from './client'
import type { RelationshipJson, ZedTokenJson } from './gen/authzed/api/v1/core_pb'
import type { ProposedWriteJson } from './gen/pemba/v1/access_service_pb'
import type { DeleteObjectResponseJson, WriteBulkResponseJson } from './gen/pemba/v1/transaction_service_pb'
import { gainHeaders, useGainChoice } from './gain'
import { partialDelete, planWrite, recheck, usePlannedChange, type Outcome, type Planned, type PlannedDelete } from './plans'
import { update, write } from './relationships'
import { revisionAt } from './revisions'

const t = texts.relationships

/** Delete is a delete that can be planned. run writes the plan, or fails with PLAN_CHANGED. */
export type Delete = { write: ProposedWriteJson; run: (shown: Planned, signal: AbortSignal) => Promise<Outcome> }

/** outcome is that of a delete of n relationships. One without effect gave no access, whatever was planned. */
function outcome(text: string, planned: Planned, n: number, revision: () => Promise<string>): Outcome {
  return n > 0 ? { text, planned, revision } : { text, planned: { ...planned, plan: { keptBans: planned.plan.keptBans } } }
}

const at = (token: ZedTokenJson | undefined) => () => revisionAt(token)

export function deleteRows(rows: RelationshipJson[]): Delete {
  const updates = rows.map((r) => update('delete', r))
  return {
    write: { updates },
    run: async (shown) => {
      const now = await recheck(shown)
      const { writtenAt } = await write({ updates })
      const n = Number(now.plan.deleted ?? 0)
      return outcome(n === 1 && rows.length === 1 ? t.deleted : t.bulkDone(n), shown, n, at(writtenAt))
    },
  }
}

export function deleteMatching(filter: Filter): Delete {
  const relationshipFilter = toRequest(filter)
  return {
    write: { deletes: [relationshipFilter] },
    run: async (shown, signal) => {
      const request = { delete: { relationshipFilter }, expectedDigest: shown.plan.digest }
      const r = await post<WriteBulkResponseJson>('/pemba/v1/transactions/delete-matching', request, {
        signal,
        headers: gainHeaders(shown.allowGain),
      })
      const n = Number(r.deleted ?? 0)
      // written_at may be a later revision, of somebody else.
      return outcome(t.bulkDone(n), shown, n, () => Promise.resolve(r.revision ?? '0'))
    },
  }
}

/** deleteObject deletes an object, given as TYPE:ID, as resource and as subject. */
export function deleteObject(object: string): Delete {
  return {
    write: { atomic: true, deletes: [object, '@' + object].map((f) => toRequest(parseFilter(f))) },
    run: async (shown) => {
      const request = { object: parseObject(object), expectedDigest: shown.plan.digest }
      const r = await post<DeleteObjectResponseJson>('/pemba/v1/objects/delete', request, { headers: gainHeaders(shown.allowGain) })
      const n = Number(r.deleted ?? 0)
      const none = n === 0 && !r.keptBans?.examples?.length
      const done = none ? t.deleteObject.none(object) : t.deleteObject.done(object, n)
      const text = r.keptInPortal ? t.deleteObject.doneOutsidePortal(object, n) : done
      return outcome(text, shown, n, at(r.deletedAt))
    },
  }
}

/** useDelete plans a delete, if there is one. onOutcome also learns of one that has ended halfway, or after its dialog. */
export function useDelete(d: Delete | undefined, onOutcome: (o: Outcome) => void): PlannedDelete {
  const gain = useGainChoice(d?.write)
  const change = usePlannedChange({
    key: ['delete', d?.write, gain.allowed],
    plan: d && ((signal) => planWrite({ write: d.write, allowGain: gain.allowed }, signal)),
    write: async (shown: Planned, signal) => {
      try {
        if (d) onOutcome(await d.run(shown, signal))
      } catch (e) {
        const partial = partialDelete(e, shown)
        if (partial) {
          onOutcome(partial)
        } else if (e === signal.reason) {
          onOutcome({ text: texts.plan.stopped, planned: shown, interrupted: true })
        }
        throw e
      }
    },
  })
  return { ...change, gain }
}
