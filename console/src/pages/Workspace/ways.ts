// The ways by which people have access to a workspace.
import type { AccessHolderJson, HeldRoleJson } from '../../api/gen/pemba/portal/v1/audit_pb'
import type { AccessEntryJson, ListAccessResponseJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { memberName, personName } from '../../api/portal/words'

export type Person = { id: string; name: string; email: string }

/** Way is one role, given directly or to one group, with the people who have it so. */
export type Way = { id: string; roleId: string; role: string; on: 'workspace' | 'subscription' | 'company'; group: string; people: Person[] }

const ranks = ['workspace#owner', 'workspace#editor', 'workspace#developer', 'workspace#contributor', 'subscription#owner', 'subscription#viewer', 'company#administrator']

/** waysOf joins the roles that every reader sees with the people behind groups, as far as those are loaded. Roles without effect are left out. */
export function waysOf(access: ListAccessResponseJson, holders: readonly AccessHolderJson[]): Way[] {
  const ways = new Map<string, Way>()
  const add = ({ role = '', on: type, through }: HeldRoleJson, person?: Person) => {
    const on = type === 'company' || type === 'subscription' ? type : 'workspace'
    const roleId = `${on}#${role}`
    const id = `${roleId}@${through?.group ?? ''}`
    const way = ways.get(id) ?? { id, roleId, role, on, group: memberName(through), people: [] }
    ways.set(id, way)
    if (person && !way.people.some((p) => p.id === person.id)) way.people.push(person)
  }
  const entry = ({ member: m = {}, role = '' }: AccessEntryJson, on: string) => {
    if (m.user) add({ role, on }, { id: m.user, name: memberName(m), email: m.email ?? '' })
    else add({ role, on, through: m })
  }
  for (const e of access.entries ?? []) if (e.works) entry(e, 'workspace')
  for (const e of access.inherited ?? []) entry(e, e.role === 'administrator' ? 'company' : 'subscription')
  for (const { person: p, roles = [] } of holders) {
    for (const role of roles) add(role, { id: p?.id ?? '', name: personName(p), email: p?.email ?? '' })
  }
  for (const w of ways.values()) w.people.sort((a, b) => a.name.localeCompare(b.name))
  return [...ways.values()].sort((a, b) => ranks.indexOf(a.roleId) - ranks.indexOf(b.roleId) || a.group.localeCompare(b.group))
}

/** withPeople keeps the people who fit, and the ways that have any. */
export const withPeople = (ways: Way[], fits: (p: Person) => boolean): Way[] =>
  ways.map((w) => ({ ...w, people: w.people.filter(fits) })).filter((w) => w.people.length > 0)

/** only keeps the lines of one person, way or role. */
export const only = (ways: Way[], id: string): Way[] =>
  [...ways.filter((w) => w.id === id || w.roleId === id), ...withPeople(ways, (p) => p.id === id)]
