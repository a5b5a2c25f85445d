// Importing relationships into the main schema.
import { imported, type Imported, type Line } from '../lib/importer'
import { texts } from '../lib/texts'
import { post } from './client'
import type { ImportUpdatesResponseJson } from './gen/pemba/v1/transaction_service_pb'
import { planWrite, recheck, sizeOf, type Outcome, type Planned } from './plans'
import { update } from './relationships'

/** Input is what to import. In the mode create, the server refuses the lines whose relationships exist. */
export type Input = { lines: Line[]; mode: 'touch' | 'create' }

const updatesOf = ({ lines, mode }: Input) => lines.map((l) => update(mode, l.relationship))

export const planImport = (input: Input, signal: AbortSignal): Promise<Planned> =>
  planWrite({ write: { updates: updatesOf(input) }, skipRefused: true }, signal)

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
