import { parseRelationship } from './relationship'
import type { RelationshipJson } from '../api/gen/authzed/api/v1/core_pb'

export type Line = { number: number; text: string; relationship: RelationshipJson }
export type Fault = { item: string; reason: string }

/** readLines reads one relationship a line, as `pemba relationship import` does. */
export function readLines(text: string): { lines: Line[]; faults: Fault[] } {
  const lines: Line[] = []
  const faults: Fault[] = []
  text.split(/\r?\n/).forEach((raw, i) => {
    const line = raw.trim()
    if (line === '' || line.startsWith('//') || line.startsWith('#')) return
    try {
      lines.push({ number: i + 1, text: line, relationship: parseRelationship(line) })
    } catch (e) {
      faults.push({ item: `${i + 1}: ${line}`, reason: e instanceof Error ? e.message : String(e) })
    }
  })
  return { lines, faults }
}

// Halves would need twice as many requests as lines when every line is refused.
const parts = 16

type Send<L> = (lines: L[]) => Promise<unknown>

/**
 * importAll sends lines in batches. A batch that is refused is sent again in
 * parts, so that only the lines that are at fault stay behind, with the reason. When
 * the signal is aborted nothing more is sent.
 */
export async function importAll<L extends { text: string }>(lines: L[], size: number, send: Send<L>, onProgress: (done: number) => void, signal: AbortSignal): Promise<{ done: number; failed: Fault[] }> {
  const failed: Fault[] = []
  let done = 0
  const write = async (batch: L[]) => {
    if (signal.aborted) return
    try {
      await send(batch)
      done += batch.length
    } catch (e) {
      if (batch.length === 1) {
        failed.push(...batch.map((line) => ({ item: line.text, reason: e instanceof Error ? e.message : String(e) })))
        return
      }
      const part = Math.ceil(batch.length / parts)
      for (let i = 0; i < batch.length; i += part) await write(batch.slice(i, i + part))
    }
  }
  for (let i = 0; i < lines.length && !signal.aborted; i += size) {
    await write(lines.slice(i, i + size))
    onProgress(done)
  }
  return { done, failed }
}
