// The summary of an explanation: the facts that decided it, from the subject to the resource.
import { keyText, objectText } from './relationship'
import { saying, type Names } from './spoken'
import type { Answer, Step } from './steps'
import { texts } from './texts'

const t = texts.explanation.summary
const maxBranches = 3 // of .all()
const minChain = 3 // relationships that are folded into one fact

/** Fact is a relationship, or the outcome of an operator. */
export type Fact = {
  step: Step
  /** operand is the part of the operator that decided; undefined if the server left it out. */
  operand?: Step
  /** also marks the first fact of a further operand that must hold. */
  also?: boolean
  /** chain continues the relationship with more of the same relation, such as parents of parents. */
  chain?: Step[]
}

/** outcome is the answer of a step. That of a followed relationship also depends on its target. */
function outcome(s: Step): Answer {
  if (s.kind !== 'KIND_FOLLOW' || s.answer === 'no') return s.answer
  const target = s.children[0]?.answer ?? 'no'
  return target === 'yes' ? s.answer : target
}

const holds = (s: Step) => outcome(s) === 'yes' || outcome(s) === 'conditional'

/** blocks tells whether a fact is where a path fails. */
export const blocks = (f: Fact): boolean => f.step.answer === 'no'

/** join concatenates lists without repeating a fact. With also, it marks where each further list begins. */
function join(lists: Fact[][], also = false): Fact[] {
  const all = new Map<string | number, Fact>()
  const key = ({ step }: Fact) => (step.relationship ? keyText(step.relationship) : step.id)
  for (const list of lists) {
    list
      .filter((f) => !all.has(key(f)))
      .forEach((f, i) => all.set(key(f), also && i === 0 && all.size > 0 ? { ...f, also } : f))
  }
  return [...all.values()]
}

/** factsOf explains one step. A denial has facts only if a path reaches the subject, or if the step has no alternative. */
function factsOf(s: Step, sole: boolean, explain: (s: Step, sole: boolean) => Fact[]): Fact[] {
  const of = (c: Step | undefined) => (c ? explain(c, sole && s.children.length === 1) : [])
  const [first, second] = s.children
  if (s.answeredBy) return explain(s.answeredBy, sole)
  if (s.kind === 'KIND_RELATIONSHIP') return s.stored ? [{ step: s }] : []
  if (s.kind === 'KIND_SELF') return holds(s) ? [{ step: s }] : []
  if (s.kind === 'KIND_FOLLOW') {
    const below = of(first)
    return below.length > 0 || holds(s) || s.answer === 'no' ? join([below, [{ step: s }]]) : []
  }
  if (s.kind === 'KIND_EXCLUSION') {
    return first && holds(first) ? join([of(first), of(second), [{ step: s, operand: second }]]) : of(first)
  }
  if (s.kind === 'KIND_INTERSECTION' || s.all) {
    const met = join(
      s.children
        .filter(holds)
        .slice(0, s.all ? maxBranches : undefined)
        .map(of),
      true,
    )
    if (holds(s)) return s.all ? [...met, { step: s }] : met
    const operand = s.children.find((c) => outcome(c) === 'no')
    const cause = of(operand)
    if (cause.length > 0) return join([met, cause])
    return met.length > 0 || sole ? [...met, { step: s, operand }] : []
  }
  if (holds(s)) return of(s.children.find((c) => outcome(c) === 'yes') ?? s.children.find(holds))
  const paths = s.children.map(of).filter((facts) => facts.length > 0)
  return (
    paths.find((facts) => facts.some((f) => f.step.kind === 'KIND_EXCLUSION' && blocks(f))) ??
    paths.find((facts) => facts[0]?.step.kind === 'KIND_RELATIONSHIP') ??
    paths[0] ??
    []
  )
}

function continues(a: Fact, b: Fact): boolean {
  const plain = ({ step: s }: Fact) => s.answer === 'yes' && !s.reason && !s.relationship?.optionalCaveat
  const [from, to] = [a.step.relationship, b.step.relationship]
  return (
    !!from &&
    !!to &&
    !b.also &&
    plain(a) &&
    plain(b) &&
    from.relation === to.relation &&
    objectText(from.resource) === objectText(to.subject?.object)
  )
}

function foldChains(facts: Fact[]): Fact[] {
  const runs: [Fact, ...Fact[]][] = []
  facts.forEach((f, i) => {
    const before = facts[i - 1]
    if (before && continues(before, f)) runs.at(-1)?.push(f)
    else runs.push([f])
  })
  return runs.flatMap((run) => (run.length < minChain ? run : [{ ...run[0], chain: run.slice(1).map((f) => f.step) }]))
}

/** summarize returns what a grant depends on, or one path of a denial with the place where it fails. */
export function summarize(root: Step): Fact[] {
  const known = new Map<Step, Fact[]>()
  const explain = (s: Step, sole: boolean): Fact[] => {
    if (!known.has(s) && s.answer !== 'undecided') {
      known.set(s, []) // ends a cycle
      known.set(s, factsOf(s, sole, explain))
    }
    return known.get(s) ?? []
  }
  return foldChains(explain(root, true))
}

function clause({ step: s, operand, chain }: Fact, subject: string, names: Names): string {
  const name = (object: string) => names.get(object)?.name ?? object
  const r = s.relationship
  if (r && chain) return t.chain(saying({ ...r, resource: chain.at(-1)?.relationship?.resource }, names), chain.length)
  if (r) {
    const [text, caveat] = [saying(r, names), r.optionalCaveat?.caveatName]
    if (s.reason) return `${text} (${s.reason})`
    if (s.answer === 'no') return t.ineffective(text, caveat, !!r.optionalExpiresAt)
    if (!caveat) return text
    return s.answer === 'yes' ? t.caveatHolds(text, caveat) : t.caveatOpen(text, caveat)
  }
  const [who, on] = [name(subject), name(s.resource)]
  if (s.kind === 'KIND_SELF') return t.self(on)
  if (s.kind === 'KIND_EXCLUSION') {
    if (!operand) return t.exclusion(s.relation, on, s.answer)
    if (operand.answer === 'no') return t.notExcluded(who, operand.relation, on)
    return (operand.answer === 'yes' ? t.excluded : t.mayBeExcluded)(who, operand.relation, on)
  }
  if (holds(s)) return t.every(s.relation, on, s.children.length > maxBranches ? maxBranches : 0)
  if (!operand) return t.unmet(s.relation, on)
  return s.all
    ? t.notEvery(s.relation, on, name(objectText(operand.relationship?.subject?.object)))
    : t.notAll(s.relation, on, who, operand.relation)
}

/** factText is a fact as a sentence. */
export const factText = (f: Fact, subject: string, names: Names): string =>
  `${f.also ? t.also : ''}${clause(f, subject, names)}.`
