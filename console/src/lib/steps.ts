// The walk that led to an answer, as the server tells it: nothing is decided
// here, only put in an order for the eyes.
import type { RelationshipJson } from '../api/gen/authzed/api/v1/core_pb'
import type { AuthorshipJson, ExplainStep_KindJson, ExplainStepJson } from '../api/gen/pemba/v1/explain_service_pb'
import { relationshipText } from './relationship'

export type Answer = 'yes' | 'no' | 'conditional' | 'undecided'

/** Step is one step of a walk with those below it. */
export type Step = {
  /** id is the place in the server's list. */
  id: number
  kind: ExplainStep_KindJson
  answer: Answer
  /** what was asked: "model:claims edit", or an expression. */
  resource: string
  relation: string
  relationship: RelationshipJson | undefined
  stored: boolean
  contextual: boolean
  written?: AuthorshipJson
  /** writtenBefore is the start of the history, if the last write is older. */
  writtenBefore?: string
  all: boolean
  missing: string[]
  /** reason says why where the steps below do not show it; '' where they do. */
  reason: string
  repeated: boolean
  /** answeredBy is the step that answers a repeated one; undefined in a cycle. */
  answeredBy?: Step
  /** via lists the names and expressions that were folded into this step. */
  via?: string[]
  children: Step[]
}

export function answerOf(permissionship: string | undefined): Answer {
  switch (permissionship) {
    case 'PERMISSIONSHIP_HAS_PERMISSION': return 'yes'
    case 'PERMISSIONSHIP_CONDITIONAL_PERMISSION': return 'conditional'
    case 'PERMISSIONSHIP_NO_PERMISSION': return 'no'
    default: return 'undecided'
  }
}

/** tree ties the steps together, which name each other by place; children come later in the list. */
export function tree(list: ExplainStepJson[]): Step | undefined {
  const steps = list.map((s, id): Step => ({
    id, kind: s.kind ?? 'KIND_SET', answer: answerOf(s.permissionship),
    resource: s.resource ? `${s.resource.objectType ?? ''}:${s.resource.objectId ?? ''}` : '',
    relation: s.relation ?? '', relationship: s.relationship ?? undefined, stored: s.stored ?? false, contextual: s.contextual ?? false, written: s.written ?? undefined, writtenBefore: s.writtenBefore ?? undefined, all: s.all ?? false,
    missing: s.missing ?? [], reason: s.reason ?? '', repeated: s.repeated ?? false, children: [],
  }))
  list.forEach((s, i) => {
    if (steps[i]) steps[i].answeredBy = steps[s.answeredBy ?? -1]
    for (const c of s.children ?? []) {
      const child = steps[c]
      if (child && c > i) steps[i]?.children.push(child)
    }
  })
  return steps[0]
}

const exhaustive: ExplainStep_KindJson[] = ['KIND_INTERSECTION', 'KIND_EXCLUSION', 'KIND_FOLLOW']

function inVain(s: Step): boolean {
  const only = s.children.length === 1 ? s.children[0] : undefined
  return s.kind === 'KIND_FOLLOW' && only ? inVain(only) : s.answer === 'no'
}

/**
 * deciding leaves out of a grant the alternatives that were tried in vain, as
 * `pemba check --explain` does. Of a refusal every step counts. A repeated step
 * changes places with its answer if that was left out.
 */
export function deciding(root: Step): Step {
  const shownAt = new Map<number, Step>()
  const keep = (at: Step): Step => {
    const moved = shownAt.get(at.id)
    if (moved) return moved
    const s = at.answeredBy && !shownAt.has(at.answeredBy.id) ? at.answeredBy : at
    shownAt.set(s.id, at)
    const alternatives = s.answer !== 'no' && s.answer !== 'undecided' && !s.all && !exhaustive.includes(s.kind)
    return { ...s, children: s.children.filter((c) => !alternatives || !inVain(c)).map(keep) }
  }
  return keep(root)
}

/** folded merges into each set the steps on the same object that only pass an answer on, such as aliases. */
export function folded(s: Step): Step {
  const passesOn = (c: Step) => c.resource === s.resource && c.answer === s.answer && !c.reason && !c.repeated && !c.all &&
    (c.kind === 'KIND_SET' || c.kind === 'KIND_ARROW' || c.kind === 'KIND_UNION')
  const via: string[] = []
  let below = s.children
  while (s.kind === 'KIND_SET' && below.length === 1 && below[0] && passesOn(below[0])) {
    via.push(below[0].relation)
    below = below[0].children
  }
  return { ...s, via, children: below.map(folded) }
}

/** Way is the relationships of one way to a grant, from the resource to the subject. */
export type Way = { relationships: RelationshipJson[]; arrows: number }

const cost = (w: Way): number => w.relationships.length + 10 * w.arrows
const cheapest = (ways: Way[]): Way | undefined => ways.sort((a, b) => cost(a) - cost(b))[0]

/**
 * way is the shortest way to a grant, for classifying it; undefined:
 * there is none. Where several conditions must hold it goes through the one that
 * is closest to the subject: rather by membership than by an arrow.
 */
export function way(s: Step): Way | undefined {
  if (s.answer === 'no' || s.answer === 'undecided') return undefined
  const own = s.relationship && s.stored ? [s.relationship] : []
  if (s.children.length === 0) return s.kind === 'KIND_RELATIONSHIP' && own.length === 0 ? undefined : { relationships: own, arrows: 0 }
  const below = (s.kind === 'KIND_EXCLUSION' ? s.children.slice(0, 1) : s.children).map(way)
  const ways = below.filter((w) => w !== undefined)
  const every = s.kind === 'KIND_INTERSECTION' || s.kind === 'KIND_EXCLUSION' || s.all
  if (every && ways.length < below.length) return undefined
  const best = cheapest(ways)
  return best && {
    relationships: [...own, ...best.relationships],
    arrows: best.arrows + (s.kind === 'KIND_ARROW' ? 1 : 0),
  }
}

/** label says in a few words what a step did. */
export function label(s: Step): string {
  switch (s.kind) {
    case 'KIND_RELATIONSHIP':
    case 'KIND_FOLLOW':
      return s.relationship ? relationshipText(s.relationship) : `${s.resource}#${s.relation}`
    case 'KIND_SELF': return `${s.resource} itself`
    case 'KIND_NIL': return 'nil'
    default: return s.relation ? `${s.resource}#${s.relation}` : s.resource
  }
}

/** walk calls f for a step and all below it. */
export function walk(s: Step, f: (s: Step) => void): void {
  f(s)
  for (const c of s.children) walk(c, f)
}
