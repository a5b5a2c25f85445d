import type { RemedyJson } from '../../api/gen/pemba/v1/explain_service_pb'

/** Grant is a role of the portal that would turn an answer: "owner" on model m1. */
export type Grant = { type: string; id: string; role: string }

const roles: Record<string, readonly string[]> = {
  model: ['owner', 'editor', 'contributor'], project: ['owner', 'developer', 'viewer'], subscription: ['owner', 'viewer', 'participant'], company: ['administrator'], group: ['direct_member'],
}

/** grantOf is the role that a remedy gives to a person; undefined: it is something else. */
export function grantOf(remedy: RemedyJson): Grant | undefined {
  const added = (remedy.changes ?? []).filter((c) => c.operation !== 'OPERATION_DELETE').map((c) => c.relationship)
  const [only] = added
  const { objectType: type = '', objectId: id = '' } = only?.resource ?? {}
  const role = only?.relation ?? ''
  const person = only?.subject?.object?.objectType === 'user' && !only.subject.optionalRelation
  return added.length === 1 && person && roles[type]?.includes(role) ? { type, id, role } : undefined
}
