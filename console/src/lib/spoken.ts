// What steps and relationships say, with the names of the objects in them.
import type { RelationshipJson } from '../api/gen/authzed/api/v1/core_pb'
import { objectText, subjectText } from './relationship'
import { label, type Step } from './steps'
import { texts } from './texts'

const t = texts.explanation
export type Names = ReadonlyMap<string, { name: string }>

/** objectsOf are the objects whose names a step needs. */
export const objectsOf = (s: Step): string[] => [s.resource, ...(s.relationship ? objectsIn(s.relationship) : [])].filter(Boolean)
export const objectsIn = (r: RelationshipJson): string[] => [objectText(r.resource), objectText(r.subject?.object)]

function subjectName(r: RelationshipJson, names: Names): string {
  if (r.subject?.object?.objectId === '*') return t.wildcard(r.subject.object.objectType ?? '')
  const subject = objectText(r.subject?.object)
  const name = names.get(subject)?.name
  const set = r.subject?.optionalRelation
  if (!set) return name ?? subject
  return name === undefined ? subjectText(r.subject) : t.userset(set, name)
}

/** saying is a relationship, or its deletion, as a sentence without its full stop: "Lena Vogt is editor of Motor claims". */
export function saying(r: RelationshipJson, names: Names, deleted = false): string {
  const subject = subjectName(r, names)
  const relation = r.relation ?? ''
  const resource = objectText(r.resource)
  const name = names.get(resource)?.name // only the portal's objects have names
  const worded = name === undefined ? undefined : t.portal(subject, relation, name, deleted)
  return worded ?? (deleted ? t.isNoLonger : t.is)(subject, relation, name ?? resource)
}

/** spoken says what a step did: in words where the names are known, and else as it is written. */
export function spoken(s: Step, names: Names): string {
  if (!objectsOf(s).some((o) => names.has(o))) return label(s)
  if (s.relationship && (s.kind === 'KIND_RELATIONSHIP' || s.kind === 'KIND_FOLLOW')) return saying(s.relationship, names)
  const name = names.get(s.resource)?.name ?? s.resource
  if (s.kind === 'KIND_SELF') return t.itself(name)
  return s.relation ? t.on(s.relation, name) : name
}

// Other names may be nouns, such as "owner", which do not fit after "cannot".
const verb = /^(?:can_)?(view|read|edit|write|update|delete|share|manage|publish|unpublish|save|access|use|approve|download)$/

/** denial says that a subject lacks a permission: "user:bo cannot view document:pay." */
export function denial(subject: string, permission: string, resource: string, names: Names): string {
  const of = (object: string) => names.get(object)?.name ?? object
  const action = verb.exec(permission)?.[1]
  return action ? t.cannot(of(subject), action, of(resource)) : t.lacks(of(subject), permission, of(resource))
}
