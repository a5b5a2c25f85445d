// What the share dialog collects before it is saved: the roles as they are, and the
// changes to them, as values.
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { AccessChangeJson, AccessEntryJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { asMember, memberKey, memberName, roleLabel } from '../../api/portal/words'
import { someNames } from '../../lib/items'
import { texts } from '../../lib/texts'

/** Pending maps members to the role that they are to have; "" takes it away. */
export type Pending = ReadonlyMap<string, { member: MemberJson; role: string }>

/** outsiders are the keys of those who are included in the subscription by the same change. */
type Outsiders = ReadonlySet<string>

/** plan notes a new role for a member; what is as it was is not a change. */
export function plan(pending: Pending, entries: readonly AccessEntryJson[], member: MemberJson, role: string): Pending {
  const key = memberKey(member)
  const next = new Map(pending)
  if ((presentRole(entries, member) ?? '') === role) next.delete(key)
  else next.set(key, { member, role })
  return next
}

const rank: Record<string, number> = { contributor: 1, editor: 2, developer: 2, owner: 3 }

/** hasAtLeast tells whether a member's role, with the pending changes, is as high as another. */
export function hasAtLeast(pending: Pending, entries: readonly AccessEntryJson[], member: MemberJson, role: string): boolean {
  const current = pending.get(memberKey(member))?.role ?? presentRole(entries, member) ?? ''
  return (rank[current] ?? 0) >= (rank[role] ?? 0)
}

/** grant gives members a role, but lowers none: a pasted list often includes owners. */
export const grant = (pending: Pending, entries: readonly AccessEntryJson[], members: readonly MemberJson[], role: string): Pending =>
  members.reduce((p, m) => (hasAtLeast(p, entries, m, role) ? p : plan(p, entries, m, role)), pending)

/** alphabetical sorts entries by the name of their member. */
export const alphabetical = <T extends { member?: MemberJson }>(entries: readonly T[]): T[] =>
  entries.toSorted((a, b) => memberName(a.member).localeCompare(memberName(b.member)))

/** presentRole is the role that a member has now. */
export const presentRole = (entries: readonly AccessEntryJson[], member: MemberJson): string | undefined =>
  entries.find((e) => memberKey(e.member) === memberKey(member))?.role

/** changes are what is sent: each with the role that it replaces, so that nobody else's change is lost. */
export const changes = (pending: Pending, entries: readonly AccessEntryJson[], outsiders: Outsiders = new Set()): AccessChangeJson[] =>
  [...pending.values()].map(({ member, role }) => ({ member: asMember(member), role, presentRole: presentRole(entries, member) ?? '', ...(outsiders.has(memberKey(member)) ? { include: true } : {}) }))

/** RoleChange is a pending change in words, such as "Editor → Contributor". A removal lowers, too. */
export type RoleChange = { member: MemberJson; text: string; lowers: boolean }

/** roleChanges describes the pending changes. Those that lower a role come first, because a long list scrolls. */
export function roleChanges(pending: Pending, entries: readonly AccessEntryJson[]): RoleChange[] {
  const t = texts.portal.share
  const all = [...pending.values()].map(({ member, role }) => {
    const was = presentRole(entries, member) ?? ''
    const next = role ? roleLabel(role) : t.removed
    return { member, text: was ? t.replaces(roleLabel(was), next) : t.gets(next), lowers: (rank[role] ?? 0) < (rank[was] ?? 0) }
  })
  return all.toSorted((a, b) => Number(b.lowers) - Number(a.lowers))
}

/** savedText says what the pending changes did: one sentence for the removals, which come first, and one for each new or changed role. */
export function savedText(pending: Pending, entries: readonly AccessEntryJson[]): string {
  const saved = texts.portal.share.saved
  const all = [...pending.values()]
  const sentence = (changed: typeof all, say: (names: string) => string) => (changed.length > 0 ? [say(someNames(changed.map((c) => memberName(c.member))))] : [])
  const byRole = [...new Set(all.map((c) => c.role))].filter(Boolean).flatMap((role) => {
    const given = all.filter((c) => c.role === role)
    const label = roleLabel(role).toLowerCase()
    return [
      ...sentence(given.filter((c) => presentRole(entries, c.member)), (names) => saved.changed(names, label)),
      ...sentence(given.filter((c) => !presentRole(entries, c.member)), (names) => saved.added(names, label)),
    ]
  })
  return [...sentence(all.filter((c) => !c.role), saved.removed), ...byRole].join(' ')
}
