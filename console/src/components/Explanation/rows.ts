// Which steps of a walk are shown: an explanation may have tens of thousands.
import { objectsOf } from '../../lib/spoken'
import { deciding, label, walk, type Step } from '../../lib/steps'

/** Row is a step as a line of the tree, with what a screen reader says of its place. */
export type Row = {
  step: Step
  level: number
  /** place of size: where it stands among those below the same step, from 1. */
  place: number
  size: number
  /** above is the row of the step that it belongs to; -1: it is the first. */
  above: number
}

/** rows are the lines of a tree in which the steps with these ids are open. */
export function rows(root: Step, open: ReadonlySet<number>): Row[] {
  const all: Row[] = []
  const add = (step: Step, level: number, place: number, size: number, above: number) => {
    const at = all.push({ step, level, place, size, above }) - 1
    if (open.has(step.id)) step.children.forEach((c, i) => add(c, level + 1, i + 1, step.children.length, at))
  }
  add(root, 1, 1, 1, -1)
  return all
}

/**
 * keyed is what a key does at a row: it goes to another one, opens or closes the
 * step, or selects it. undefined: nothing.
 */
export function keyed(all: Row[], at: number, open: ReadonlySet<number>, key: string): number | 'toggle' | 'select' | undefined {
  const row = all[at]
  if (!row) return undefined
  const parts = row.step.children.length > 0
  const opened = parts && open.has(row.step.id)
  const go = (to: number) => Math.min(Math.max(to, 0), all.length - 1)
  switch (key) {
    case 'ArrowDown': return go(at + 1)
    case 'ArrowUp': return go(at - 1)
    case 'Home': return 0
    case 'End': return go(all.length)
    case 'ArrowRight': return opened ? go(at + 1) : parts ? 'toggle' : at
    case 'ArrowLeft': return opened ? 'toggle' : go(row.above)
    case ' ': return parts ? 'toggle' : at
    case 'Enter': return 'select'
    default: return undefined
  }
}

/** first are the ids of the first steps, as many as are open when a tree is shown. */
export function first(root: Step, many: number): Set<number> {
  const ids = new Set<number>()
  walk(root, (s) => { if (ids.size < many) ids.add(s.id) })
  return ids
}

export function size(root: Step): number {
  let n = 0
  walk(root, () => n++)
  return n
}

/** Found is what a search leaves of a tree: the steps that have the text, open down to them. */
export type Found = { root: Step | undefined; open: Set<number>; count: number }

/** find looks for a text in what the steps say, and for the objects that are named so; a step that has it keeps those below it, closed. */
export function find(root: Step, text: string, named: ReadonlySet<string> = new Set()): Found {
  const wanted = text.trim().toLowerCase()
  const open = new Set<number>()
  let count = 0
  const keep = (s: Step): Step | undefined => {
    const hit = [label(s), ...(s.via ?? []).map((v) => `${s.resource}#${v}`)].some((l) => l.toLowerCase().includes(wanted)) || objectsOf(s).some((o) => named.has(o))
    if (hit) count++
    const below = s.children.flatMap((c) => keep(c) ?? [])
    if (below.length > 0) open.add(s.id)
    else if (!hit) return undefined
    return below.length > 0 ? { ...s, children: below } : s
  }
  return { root: keep(root), open, count }
}

/** Excerpt is a part of a walk that can be drawn, and how many steps each one has directly below it that are left out. */
export type Excerpt = { root: Step; shown: number; left: Map<number, number> }

/**
 * excerpt takes at most so many steps of a walk, and of each row of steps below the
 * same one at most `wide`. What decided comes first, down to the last step; then come
 * the others, those soonest that are the fewest turns away from it.
 */
export function excerpt(root: Step, many: number, wide: number): Excerpt {
  const decided = new Set<number>()
  walk(deciding(root), (s) => decided.add(s.id))
  const decidingFirst = (s: Step): Step[] => [...s.children.filter((c) => decided.has(c.id)), ...s.children.filter((c) => !decided.has(c.id))]
  const kept = new Set<number>()
  const turns: Step[][] = [[root]]
  for (let n = 0; n < turns.length; n++) {
    for (const s of turns[n] ?? []) { // grows while it is read
      if (kept.size === many) break
      kept.add(s.id)
      decidingFirst(s).slice(0, wide).forEach((c, i) => (turns[n + i] ??= []).push(c))
    }
  }
  const left = new Map<number, number>()
  const cut = (s: Step): Step => {
    const children = s.children.filter((c) => kept.has(c.id))
    if (children.length < s.children.length) left.set(s.id, s.children.length - children.length)
    return { ...s, children: children.map(cut) }
  }
  return { root: cut(root), shown: kept.size, left }
}

/** beginning is as many lines of a text as a page can show at once, and how many it has. */
export function beginning(text: string, many: number): { text: string; lines: number } {
  let lines = 1
  let end = text.length
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) {
    if (lines++ === many) end = at
  }
  return { text: text.slice(0, end), lines }
}
