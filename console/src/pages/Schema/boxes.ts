// The layout of the diagram: a box for each declaration, an arrow for each use of another.
import dagre from '@dagrejs/dagre'
import type { SymbolJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { grouped, within } from './symbols'

type Point = { x: number; y: number }
/** Box has its position in its middle. */
export type Box = { id: string; head: SymbolJson; relations: SymbolJson[]; permissions: SymbolJson[]; position: Point; width: number; height: number }
/** Arrow has the names of the relations that it stands for. */
export type Arrow = { from: string; to: string; by: string[]; points: Point[] }

const size = { head: 34, row: 20, letter: 7, summary: 14, padding: 36, least: 110, most: 290 } // heights as in schema.css
const margin = 20
const many = 20 // boxes
const crowd = 12 // arrows to one box

/** accepted are the subjects of a relation as they are written: "user | group#member". */
export const accepted = ({ declaration = '' }: SymbolJson): string => declaration.slice(declaration.indexOf(':') + 1).trim()

const mentions = (from: SymbolJson, to: SymbolJson): boolean => to.used?.some((u) => within(from.range, u.from ?? 0)) ?? false

/**
 * arrange lays out what a text declares, or one declaration with its neighbours. Without
 * detail a box has only its name.
 */
export function arrange(symbols: SymbolJson[], detailed: boolean, around: SymbolJson | undefined): { boxes: Box[]; arrows: Arrow[]; hubs: string[]; width: number; height: number } {
  const graph = new dagre.graphlib.Graph()
  const shown = grouped(symbols, '').filter(({ head }) => !around || head === around || mentions(head, around) || mentions(around, head))
  // Boxes are wider than high, so many of one rank fit better below each other.
  graph.setGraph({ rankdir: around || shown.length > many ? 'LR' : 'TB', ranksep: 40, nodesep: 20, edgesep: 12, marginx: margin, marginy: margin })
  const boxes = shown.map(({ head, members }, i) => {
    const relations = members.filter((m) => m.kind === 'KIND_RELATION')
    const permissions = members.filter((m) => m.kind === 'KIND_PERMISSION')
    const lengths = detailed ? [...relations.map((r) => `${r.name}${accepted(r)}`.length), ...(permissions.length > 0 ? [size.summary] : [])] : []
    const letters = Math.max((head.name ?? '').length + 2, ...lengths)
    const rows = lengths.length
    const extent = { width: Math.min(Math.max(letters * size.letter + size.padding, size.least), size.most), height: size.head + (rows > 0 ? rows * size.row + 8 : 0) }
    graph.setNode(String(i), { ...extent })
    return { id: String(i), head, relations, permissions, ...extent }
  })
  const all = boxes.flatMap((to) => boxes
    .filter((from) => from !== to && mentions(from.head, to.head) && (!around || from.head === around || to.head === around))
    .map((from) => ({ from: from.id, to: to.id, by: from.relations.filter((r) => mentions(r, to.head)).map((r) => r.name ?? '') })))
  // Arrows to what nearly everything refers to, such as user, would bury all others.
  const hubs = around ? [] : boxes.filter((b) => all.filter((u) => u.to === b.id).length > crowd)
  const uses = all.filter((u) => !hubs.some((b) => b.id === u.to))
  for (const u of uses) graph.setEdge(u.from, u.to, {})
  dagre.layout(graph)
  // The size that dagre reports covers the boxes, but not the arrows that pass outside them.
  const reported = graph.graph()
  const points = uses.flatMap((u) => graph.edge(u.from, u.to).points)
  const left = points.reduce((least, p) => Math.min(least, p.x - margin), 0)
  const top = points.reduce((least, p) => Math.min(least, p.y - margin), 0)
  const width = points.reduce((most, p) => Math.max(most, p.x + margin), reported.width ?? 0) - left
  const height = points.reduce((most, p) => Math.max(most, p.y + margin), reported.height ?? 0) - top
  const moved = (p: Point): Point => ({ x: p.x - left, y: p.y - top })
  return {
    width, height, hubs: hubs.map((b) => b.head.name ?? ''),
    boxes: boxes.map((b) => ({ ...b, position: moved(graph.node(b.id)) })),
    arrows: uses.map((u) => ({ ...u, points: graph.edge(u.from, u.to).points.map(moved) })),
  }
}

/** smooth is a path along points, with its corners rounded. */
export const smooth = (points: Point[]): string => points.map((p, i) => {
  const next = points[i + 1]
  if (i === 0 || !next) return `${i === 0 ? 'M' : 'L'}${p.x} ${p.y}`
  return `Q${p.x} ${p.y} ${(p.x + next.x) / 2} ${(p.y + next.y) / 2}`
}).join('')
