// Importing relationships into the main schema.
import { exactly } from '../lib/filter'
import { imported, type Imported, type Line } from '../lib/importer'
import { keyText } from '../lib/relationship'
import { texts } from '../lib/texts'
import { post } from './client'
import type { RelationshipUpdateJson, ZedTokenJson } from './gen/authzed/api/v1/core_pb'
import type { ListChangesResponseJson } from './gen/pemba/v1/change_service_pb'
import type { ImportUpdatesResponseJson } from './gen/pemba/v1/transaction_service_pb'
import { planWrite, recheck, sizeOf, type Outcome, type Planned } from './plans'
import { update } from './relationships'
import { revisionAt } from './revisions'

/** Input is what to import. In the mode create, the server refuses the lines whose relationships exist. */
export type Input = { lines: Line[]; mode: 'touch' | 'create' }

const updatesOf = ({ lines, mode }: Input) => lines.map((l) => update(mode, l.relationship))

/** firstOfEach drops repeated lines: of several creates the import writes the first, whereas a plan counts the last. */
function firstOfEach(lines: Line[]): Line[] {
  const first = new Map<string, Line>()
  for (const line of lines) {
    const key = keyText(line.relationship)
    if (!first.has(key)) first.set(key, line)
  }
  return [...first.values()]
}

export async function planImport({ lines, mode }: Input, signal: AbortSignal): Promise<Planned> {
  if (mode === 'touch') return planWrite({ updates: updatesOf({ lines, mode }) }, signal)
  const { write, plan } = await planWrite({ updates: updatesOf({ lines: firstOfEach(lines), mode }) }, signal)
  // PlanWrite counts a create as a touch, but the import leaves what exists as it is.
  const unchanged = Number(plan.unchanged ?? 0) + Number(plan.changed ?? 0) + Number(plan.deleted ?? 0)
  const examples = plan.examples?.filter((u) => u.operation === 'OPERATION_CREATE')
  return { write, plan: { ...plan, changed: '0', deleted: '0', unchanged: String(unchanged), examples, deletesMayGrant: false } }
}

/** runImport sends everything at once, because only the server can split it safely. */
export async function runImport(input: Input, shown: Planned, signal: AbortSignal): Promise<{ result: Imported; outcome?: Outcome }> {
  const { plan } = await recheck(shown, signal)
  const updates = updatesOf(input)
  const r = await post<ImportUpdatesResponseJson>('/pemba/v1/transactions/import-updates', { updates }, { signal })
  const items = input.lines.map((l) => l.text)
  const result = imported(items, r)
  if (result.done === 0 || sizeOf(plan) === 0) return { result }
  const refused = new Set(r.refused?.map((item) => Number(item.index ?? 0)))
  const accepted = updates.filter((_, i) => !refused.has(i))
  const outcome: Outcome = {
    text: texts.relationships.importOutcome(result.done),
    planned: { write: { updates: accepted }, plan: { ...shown.plan, readAt: plan.readAt } },
    // Unless its transactions are linked, Undo might revert only one of them.
    revision: plan.linked ? () => findImport(accepted, plan.readAt, r.writtenAt) : undefined,
  }
  return { result, outcome }
}

/**
 * findImport returns a revision of an import. Its response has only a token that includes it, which may be that of
 * somebody else's write. So this looks for the one revision that has made one of its updates meanwhile.
 */
async function findImport(updates: RelationshipUpdateJson[], before?: ZedTokenJson, after?: ZedTokenJson): Promise<string> {
  const { plan } = await planWrite({ updates }, undefined, { atExactSnapshot: before })
  const relationship = plan.examples?.[0]?.relationship
  if (!relationship) throw new Error(texts.changes.undo.nothing)
  const fromRevision = String(BigInt(await revisionAt(before)) + 1n)
  const found: string[] = []
  for (let toRevision = await revisionAt(after); toRevision !== '0';) {
    const page = await post<ListChangesResponseJson>('/pemba/v1/changes/list', { fromRevision, toRevision, filter: exactly(relationship) })
    found.push(...(page.changes ?? []).map((c) => c.revision ?? '0'))
    toRevision = page.nextRevision ?? '0'
  }
  const [revision] = found
  if (revision === undefined || found.length > 1) throw new Error(texts.relationships.importNotFound)
  return revision
}
