// What people type into the forms of a store. Only its form is checked here: the server checks it against the model.
import type { Key, Question, Tuple } from '../../api/stores'
import { faultOf } from '../../lib/faults'
import { parseMoment } from '../../lib/moment'
import { parseContext, TextFault } from '../../lib/relationship'
import { texts } from '../../lib/texts'

const t = texts.stores

const patterns = {
  user: /^[^:# ]+:[^:# ]+(#[^:# ]+)?$/,
  relation: /^[^:#@ ]{1,50}$/,
  object: /^[^:# ]+:[^:# ]+$/,
  userType: /^[^:#@ ]+(#[^:#@ ]+)?$/,
  objectType: /^[^:#@ ]+$/,
}
const wherePattern = /^[^:#@ ]+@[^:# ]+:[^:# ]+(#[^:# ]+)?$/

/** Part is a field that names something in the model. */
export type Part = keyof typeof patterns
export type Field = Part | 'context' | 'tuples' | 'at' | 'where'
export type Fields = Partial<Record<Field, string>>

export const keyParts = ['user', 'relation', 'object'] as const
export const partsOf = { check: keyParts, who: ['userType', 'relation', 'object'], what: ['user', 'relation', 'objectType'] } as const
export type Kind = keyof typeof partsOf

/** pick returns some fields without the spaces around them, and leaves out the empty ones. */
export const pick = (fields: Fields, names: readonly Field[]): Fields =>
  Object.fromEntries(names.map((name) => [name, fields[name]?.trim()]).filter(([, text]) => text)) as Fields

export const keyOf = ({ user = '', relation = '', object = '' }: Fields): Key => ({ user, relation, object })
export const keyText = (k: Key): string => `${k.user} ${k.relation} ${k.object}`

/** filterOf takes a type without its colon for all objects of that type. */
export function filterOf(fields: Fields): Key {
  const key = keyOf(fields)
  return key.object === '' || key.object.includes(':') ? key : { ...key, object: key.object + ':' }
}

/** faultsOf says what is wrong with each field. The parts are required. */
export function faultsOf(fields: Fields, parts: readonly Part[]): Fields {
  const faults: Fields = {}
  for (const part of parts) {
    if (!patterns[part].test(fields[part] ?? '')) faults[part] = t.faults[part]
  }
  for (const [name, parse] of [['context', parseContext], ['tuples', parseTuples], ['at', parseMoment]] as const) {
    const fault = fields[name] && faultOf(parse, fields[name])
    if (fault) faults[name] = fault
  }
  if (fields.where && !wherePattern.test(fields.where)) faults.where = t.faults.where
  return faults
}

/** faultsOfFilter requires no part, and no id of the object. */
export function faultsOfFilter(fields: Fields): Fields {
  const filter = filterOf(fields)
  return faultsOf({ ...filter, object: filter.object.replace(/:$/, ':id') }, keyParts.filter((part) => filter[part]))
}

export const isEmpty = (fields: Fields): boolean => Object.keys(fields).length === 0

export const tupleOf = (fields: Fields, condition: string): Tuple =>
  ({ ...keyOf(fields), ...(condition ? { condition: { name: condition, context: parseContext(fields.context || '{}') } } : {}) })

/** parseTuples reads a tuple from each line that is not empty; it throws a TextFault. */
export function parseTuples(text: string): Tuple[] {
  return text.split('\n').flatMap((line, i) => {
    if (line.trim() === '') return []
    const [whole, user = '', relation = '', object = '', condition = '', context = ''] = /^(\S+)\s+(\S+)\s+(\S+)(?:\s+([^\s{]+)\s*(\{.*)?)?$/.exec(line.trim()) ?? []
    const fields = { user, relation, object, context }
    const fault = whole ? Object.values(faultsOf(fields, keyParts))[0] : t.ask.write(t.ask.tupleForm)
    if (fault) throw new TextFault(t.ask.line(i + 1, fault))
    return tupleOf(fields, condition)
  })
}

/** questionOf converts fields that have no faults. */
export const questionOf = (fields: Fields): Question => ({
  ...keyOf(fields), type: fields.userType ?? fields.objectType ?? '', context: parseContext(fields.context ?? '{}'), tuples: parseTuples(fields.tuples ?? ''), at: fields.at, where: fields.where,
})
