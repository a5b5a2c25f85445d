import { get, query } from '../client'
import type { MemberJson } from '../gen/pemba/portal/v1/common_pb'
import type { ListUsersByRoleResponseJson, RoleHolderJson } from '../gen/pemba/portal/v1/people_pb'
import { path } from './lists'
import { personName } from './words'

/** PossibleHeir has the names of the subscriptions that a user owns, and of those that could pass to them. */
export type PossibleHeir = MemberJson & { owns?: string[]; mayOwn?: string[] }

const most = 20

/**
 * findHeirs finds who can succeed users who leave together. Workspaces pass only to an owner of
 * their subscription. A subscription whose owners all leave passes to one of its users, but not to the caller.
 */
export async function findHeirs(
  leaving: readonly string[],
  caller: string | undefined,
  search: string,
  signal: AbortSignal,
): Promise<PossibleHeir[]> {
  const holders = async (role: string, text: string) => {
    const answer = await get<ListUsersByRoleResponseJson>(path('users') + ':by-role' + query({ role, search: text, 'paging.size': 1000 }), {
      signal,
    })
    return (answer.holders ?? []).filter((h) => h.person?.active)
  }
  const leavers = new Set(leaving)
  const stays = (h: RoleHolderJson) => !leavers.has(h.person?.id ?? '')
  const [allOwners, owners] = await Promise.all([holders('subscription_owner', ''), holders('subscription_owner', search)])
  const vacated = new Set(allOwners.map((h) => h.resource))
  for (const h of allOwners.filter(stays)) vacated.delete(h.resource)
  const users = vacated.size > 0 ? await holders('user', search) : []
  const eligible = users.filter((h) => vacated.has(h.resource) && !h.through && h.person?.id !== caller)

  const people = new Map([...owners, ...eligible].filter(stays).map((h) => [h.person?.id, h.person]))
  const places = (among: RoleHolderJson[], id: string | undefined) =>
    among.filter((h) => h.person?.id === id).map((h) => h.resourceName ?? '')
  return [...people].slice(0, most).map(([id, p]) => ({
    user: id,
    name: personName(p),
    email: p?.email,
    active: true,
    owns: places(owners, id),
    mayOwn: places(eligible, id),
  }))
}
