// Relationships as text, in the grammar of the command line:
//   type:id#relation@type:id[#relation][caveat:{json}][expiration:TIME]
import type { ObjectReferenceJson, RelationshipJson, SubjectReferenceJson } from '../api/gen/authzed/api/v1/core_pb'
import { encodeId, encodeObject } from './ids'

type Context = NonNullable<NonNullable<RelationshipJson['optionalCaveat']>['context']>

const typeName = /^([a-z][a-z0-9_]{0,62}[a-z0-9]\/)*[a-z][a-z0-9_]{0,62}[a-z0-9]$/
const relationName = /^[a-z][a-z0-9_]{0,62}[a-z0-9]$/
const caveatName = /^\w+(\/\w+)*$/
const objectId = /^[a-zA-Z0-9/_|\-=+]{1,1024}$/

/** TextFault says what is wrong with a text, and what would be right. */
export class TextFault extends Error {}

const fault = (message: string): never => {
  throw new TextFault(message)
}

export function parseObject(text: string): ObjectReferenceJson {
  if (text === '') fault('an object is required; expected TYPE:ID, such as model:claims')
  const colon = text.indexOf(':')
  if (colon < 0) fault(`“${text}” has no “:”; expected TYPE:ID, such as model:claims`)
  const objectType = text.slice(0, colon)
  const id = text.slice(colon + 1)
  if (!typeName.test(objectType)) fault(`“${objectType}” is not a valid type name: use lower-case letters, digits and _`)
  if (id === '') fault('the id is missing after the “:”')
  if (!objectId.test(id)) fault(`“${id}” is not a valid id: ${encodeId(id) === id ? 'use letters, digits and / _ | - = +' : `write it as ${encodeId(id)}`}`)
  return { objectType, objectId: id }
}

/** isObject tells whether parseObject accepts a text. */
export function isObject(text: string): boolean {
  const colon = text.indexOf(':')
  return colon > 0 && typeName.test(text.slice(0, colon)) && objectId.test(text.slice(colon + 1))
}

export function parseSubject(text: string): SubjectReferenceJson {
  const hash = text.indexOf('#')
  const object = hash < 0 ? text : text.slice(0, hash)
  const relation = hash < 0 ? '' : text.slice(hash + 1)
  if (hash >= 0 && relation !== '...' && !relationName.test(relation)) fault(`“${relation}” is not a valid relation name`)
  const wildcard = /^(.+):\*$/.exec(object)
  if (wildcard?.[1]) {
    if (relation) fault('the wildcard * has no relation')
    if (!typeName.test(wildcard[1])) fault(`“${wildcard[1]}” is not a valid type name`)
    return { object: { objectType: wildcard[1], objectId: '*' } }
  }
  return { object: parseObject(object), ...(relation && relation !== '...' ? { optionalRelation: relation } : {}) }
}

/** parseWhere reads the filter of a lookup, such as parent@folder:plans. */
export function parseWhere(text: string): { relation: string; subject: SubjectReferenceJson } {
  const at = text.indexOf('@')
  if (at < 0) fault('expected a relation and an object, such as parent@folder:plans')
  const relation = text.slice(0, at).trim()
  if (!relationName.test(relation)) fault(`“${relation}” is not a valid relation name`)
  return { relation, subject: parseSubject(encodeObject(text.slice(at + 1))) }
}

/** parseRelationship reads the whole of one, and its objects through read; it throws a TextFault. */
export function parseRelationship(text: string, read = (object: string) => object): RelationshipJson {
  const hash = text.indexOf('#')
  if (hash < 0) fault('the “#” before the relation is missing; the form is type:id#relation@type:id')
  const at = text.indexOf('@', hash)
  if (at < 0) fault('the “@” before the subject is missing; the form is type:id#relation@type:id')
  const relation = text.slice(hash + 1, at)
  if (!relationName.test(relation)) fault(`“${relation}” is not a valid relation name`)
  const bracket = text.indexOf('[', at)
  const subject = bracket < 0 ? text.slice(at + 1) : text.slice(at + 1, bracket)
  return {
    resource: parseObject(read(text.slice(0, hash))), relation, subject: parseSubject(read(subject)),
    ...(bracket < 0 ? {} : parseTrait(text.slice(bracket))),
  }
}

/** parseRelationshipLines reads a relationship from each typed line that is not empty; it throws a TextFault. */
export const parseRelationshipLines = (text: string): RelationshipJson[] =>
  text.split('\n').flatMap((line, i) => {
    try {
      return line.trim() === '' ? [] : parseRelationship(line.trim(), encodeObject)
    } catch (e) {
      return fault(`line ${i + 1}: ${e instanceof Error ? e.message : String(e)}`)
    }
  })

const expiration = /\[expiration:([^\]{]+)\]$/

function parseTrait(text: string): Pick<RelationshipJson, 'optionalCaveat' | 'optionalExpiresAt'> {
  const result: Pick<RelationshipJson, 'optionalCaveat' | 'optionalExpiresAt'> = {}
  const expires = expiration.exec(text)
  if (expires?.[1]) {
    if (Number.isNaN(Date.parse(expires[1]))) fault(`“${expires[1]}” is not an RFC 3339 timestamp, such as 2030-01-31T12:00:00Z`)
    result.optionalExpiresAt = expires[1]
  }
  const caveat = expires ? text.slice(0, expires.index) : text
  if (caveat === '') return result
  const m = /^\[([^:\]]+)(?::(\{.*\}))?\]$/.exec(caveat)
  if (!m?.[1] || !caveatName.test(m[1])) return fault('the subject may be followed only by [caveat] or [caveat:{…}], then [expiration:TIME]')
  result.optionalCaveat = { caveatName: m[1], ...(m[2] ? { context: parseContext(m[2]) } : {}) }
  return result
}

/** parseContext reads the values of caveat parameters; it throws a TextFault. */
export function parseContext(text: string): Context {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (e) {
    fault(`not JSON: ${e instanceof Error ? e.message : ''}`)
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) fault('the context must be a JSON object, such as {"ip": "10.0.0.1"}')
  const repeated = repeatedKey(text)
  if (repeated !== undefined) fault(`the key “${repeated}” appears twice in the context`)
  return value as Context
}

/** repeatedKey returns a key that one object of a valid JSON text has twice. JSON.parse keeps only the last value. */
function repeatedKey(json: string): string | undefined {
  const open: Set<string>[] = []
  for (const [token, text, colon] of json.matchAll(/("(?:[^"\\]|\\.)*")(\s*:)?|[{}]/g)) {
    if (token === '{') open.push(new Set())
    if (token === '}') open.pop()
    if (text === undefined || colon === undefined) continue
    const key = JSON.parse(text) as string
    if (open.at(-1)?.has(key)) return key
    open.at(-1)?.add(key)
  }
  return undefined
}

export const objectText = (o: ObjectReferenceJson | undefined): string => `${o?.objectType ?? ''}:${o?.objectId ?? ''}`

export const subjectText = (s: SubjectReferenceJson | undefined): string =>
  objectText(s?.object) + (s?.optionalRelation ? '#' + s.optionalRelation : '')

/** shortened leaves out the middle of long ids, where there is little room; what follows them counts more. */
export const shortened = (text: string): string => text.replace(/(:[\w/|\-=+]{6})[\w/|\-=+]{6,}([\w/|\-=+]{4})/g, '$1…$2')

/** keyText is a relationship without what it depends on: what makes it one and the same. */
export const keyText = (r: RelationshipJson): string => `${objectText(r.resource)}#${r.relation ?? ''}@${subjectText(r.subject)}`

const byKey = (_: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value

/** isSame compares relationships with their caveats and expirations, however those are spelled. */
export function isSame(a: RelationshipJson, b: RelationshipJson): boolean {
  const meaning = (r: RelationshipJson) =>
    JSON.stringify([keyText(r), r.optionalCaveat?.caveatName ?? '', r.optionalCaveat?.context ?? {}, Date.parse(r.optionalExpiresAt ?? '')], byKey)
  return meaning(a) === meaning(b)
}

export function relationshipText(r: RelationshipJson): string {
  const c = r.optionalCaveat
  const values = c?.context && Object.keys(c.context).length > 0 ? ':' + JSON.stringify(c.context) : ''
  return keyText(r) + (c?.caveatName ? `[${c.caveatName}${values}]` : '') + (r.optionalExpiresAt ? `[expiration:${r.optionalExpiresAt}]` : '')
}
