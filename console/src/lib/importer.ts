import { encodeObject } from './ids'
import { parseRelationship } from './relationship'
import type { RelationshipJson } from '../api/gen/authzed/api/v1/core_pb'
import type { ImportUpdatesResponseJson, RefusedItemJson } from '../api/gen/pemba/v1/transaction_service_pb'

export type Line = { number: number; text: string; relationship: RelationshipJson }
export type Fault = { item: string; reason: string }

/** readObject encodes an id as every field does, unless the line may go on with a comment or another column. */
const readObject = (text: string): string => (/[\s,;"]/.test(text) ? text : encodeObject(text))

/** readLines reads one relationship a line. */
export function readLines(text: string): { lines: Line[]; faults: Fault[] } {
  const lines: Line[] = []
  const faults: Fault[] = []
  text.split(/\r\n?|\n/).forEach((raw, i) => {
    const line = raw.trim()
    if (line === '' || line.startsWith('//') || line.startsWith('#')) return
    try {
      lines.push({ number: i + 1, text: line, relationship: parseRelationship(line, readObject) })
    } catch (e) {
      faults.push({ item: `${i + 1}: ${line}`, reason: e instanceof Error ? e.message : String(e) })
    }
  })
  return { lines, faults }
}

export type Imported = { done: number; failed: Fault[] }

/** refusals pairs those of a response with the items that were sent. */
export const refusals = (items: string[], refused: RefusedItemJson[] = []): Fault[] =>
  refused.map(({ index, reason = '' }) => ({ item: items[Number(index ?? 0)] ?? '', reason }))

export const imported = (items: string[], r: ImportUpdatesResponseJson): Imported => ({ done: Number(r.written ?? 0), failed: refusals(items, r.refused) })
