// Importing relationships into the main schema.
import { imported, refusals, type Fault, type Imported, type Line } from '../lib/importer'
import { texts } from '../lib/texts'
import { post } from './client'
import type { PlanWriteResponseJson } from './gen/pemba/v1/access_service_pb'
import type { ImportUpdatesResponseJson } from './gen/pemba/v1/transaction_service_pb'
import { recheck, sizeOf, type Outcome, type Planned, type WithPlan } from './plans'
import { update } from './relationships'

/** Input is what to import. In the mode create, the server refuses the lines whose relationships exist. */
export type Input = { lines: Line[]; mode: 'touch' | 'create' }

const updatesOf = ({ lines, mode }: Input) => lines.map((l) => update(mode, l.relationship))

/** PlannedImport also has the lines that the import would skip. */
export type PlannedImport = Planned & { refused: Fault[] }

export async function planImport(input: Input, signal: AbortSignal): Promise<PlannedImport> {
  const request = { write: { updates: updatesOf(input) }, skipRefused: true }
  const { plan, refused } = await post<WithPlan<PlanWriteResponseJson>>('/pemba/v1/access/plan-write', request, { signal })
  const items = input.lines.map((l) => `${l.number}: ${l.text}`)
  return { ...request, plan, refused: refusals(items, refused) }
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
    revision: plan.linked ? () => Promise.resolve(r.revision ?? '0') : undefined,
  }
  return { result, outcome }
}
