import dagre from '@dagrejs/dagre'
import { MarkerType, type Edge, type Node } from '@xyflow/react'
import { count } from '../../lib/format'
import { label, type Step } from '../../lib/steps'
import { texts } from '../../lib/texts'
import { excerpt, size } from './rows'

const t = texts.explanation
export const box = { width: 250, height: 82 }
const apart = { down: 46, aside: 24 }
const most = { steps: 120, aside: 12 } // that are drawn, and below one step
/** StepNode is a step in the graph; left is how many steps below it are not drawn. */
export type StepNode = Node<{ step: Step; left: number }, 'step'>
export type Layout = { nodes: StepNode[]; edges: Edge[]; /** left is how many steps of all are not drawn */ left: number }

/** layout says where the nodes of a walk stand: the question on top. Of a large walk it takes what decided, and some of the rest. */
export function layout(all: Step): Layout {
  const { root, shown, left } = excerpt(all, most.steps, most.aside)
  const graph = new dagre.graphlib.Graph()
  graph.setGraph({ rankdir: 'TB', ranksep: apart.down, nodesep: apart.aside })
  graph.setDefaultEdgeLabel(() => ({}))
  const steps: Step[] = []
  const edges: Edge[] = []
  const add = (s: Step, parent?: Step) => {
    graph.setNode(String(s.id), { ...box })
    steps.push(s)
    if (parent) {
      graph.setEdge(String(parent.id), String(s.id))
      edges.push({
        id: `${parent.id}-${s.id}`, source: String(parent.id), target: String(s.id), markerEnd: { type: MarkerType.ArrowClosed },
        className: `app-edge-${s.answer}`, focusable: false, domAttributes: { 'aria-hidden': true }, // the tree says what is below what
      })
    }
    for (const c of s.children) add(c, s)
  }
  add(root)
  dagre.layout(graph)
  const nodes = steps.map((step): StepNode => {
    const at = graph.node(String(step.id))
    const kind = t.kinds[step.kind]
    const more = left.get(step.id) ?? 0
    return {
      id: String(step.id), type: 'step', data: { step, left: more }, position: { x: at.x - box.width / 2, y: at.y - box.height / 2 },
      ariaLabel: `${kind ? kind + ' ' : ''}${label(step)}, ${t.answers[step.answer]}${more > 0 ? `, ${t.below(count(more))}` : ''}`,
    }
  })
  return { nodes, edges, left: size(all) - shown }
}

const inView = { nodes: 12, rows: 5 }

/** atFirst are the nodes that are in view at first: with the question, whatever is below it. */
export function atFirst(nodes: StepNode[]): StepNode[] {
  const below = (nodes[0]?.position.y ?? 0) + (inView.rows - 1) * (box.height + apart.down)
  return nodes.filter((n) => n.position.y <= below).slice(0, inView.nodes)
}
