import { useQuery } from '@tanstack/react-query'
import { get, post, query } from '../client'
import type { GetUserAccessResponseJson, GetUserResponseJson, ListUsersResponseJson, PreviewResponseJson, UserJson } from '../gen/pemba/portal/v1/people_pb'
import type { WrittenJson } from '../gen/pemba/portal/v1/common_pb'
import type { GetFirstRunResponseJson, ListSessionsResponseJson } from '../gen/pemba/portal/v1/session_pb'
import { kept, path, useChange, useRead } from './lists'
import { personName } from './words'

/** Filter is what a list of people may be limited by; names are those of the API. */
export type Filter = { search?: string; state?: string; service?: string; role?: string; order?: string }

export const useUser = (id: string, enabled = true) =>
  useRead<GetUserResponseJson>(['user', id], path('users', id) + query({ indirect: true }), enabled)

export const useUserAccess = (id: string) =>
  useRead<GetUserAccessResponseJson>(['user-access', id], path('users', id, 'access'))

export const useUserSessions = (id: string, enabled: boolean) =>
  useRead<ListSessionsResponseJson>(['user-sessions', id], path('users', id, 'sessions'), enabled)

/** useDeactivation tells what deactivating would do; the answer of before stays while another heir is asked about. */
export const useDeactivation = (id: string | undefined, heir: { successor: string; withoutOwner: boolean }) =>
  kept(useQuery({
    queryKey: ['portal', 'deactivation', id, heir],
    enabled: !!id,
    queryFn: ({ signal }) => get<PreviewResponseJson>(path('users', id ?? '', 'deactivate') + query(heir), { signal }),
    placeholderData: (before) => before,
  }))

export const useActivate = () => useChange((u: UserJson) => post<WrittenJson>(path('users', u.id ?? '', 'activate'), {}))
export const useInvite = () => useChange((u: UserJson) => post<WrittenJson>(path('users', u.id ?? '', 'invite'), {}))

/** somePeople finds a few by what was typed. */
export const somePeople = async (search: string, signal: AbortSignal, size = 20): Promise<UserJson[]> =>
  (await get<ListUsersResponseJson>(path('users') + query({ search, 'paging.size': size }), { signal })).users ?? []

/** everyone collects all who fit a filter, page by page. */
export async function everyone(filter: Filter, signal: AbortSignal): Promise<UserJson[]> {
  const all: UserJson[] = []
  let cursor = ''
  do {
    const page = await get<ListUsersResponseJson>(path('users') + query({ ...filter, indirect: true, 'paging.cursor': cursor, 'paging.size': 1000 }), { signal })
    all.push(...(page.users ?? []))
    cursor = page.page?.next ?? ''
  } while (cursor)
  return all
}

export const userName = (u: UserJson | undefined): string => personName(u)

/**
 * invitationLink is the link to hand to a user who was just created. The server sends it only once, so the retry after
 * a lost response has none, and a new one replaces it. With a mail server there is no link.
 */
export async function invitationLink(link: string | undefined, user: string | undefined): Promise<string | undefined> {
  if (link || !user) return link
  try {
    const { noMail } = await get<GetFirstRunResponseJson>(path('first-run'))
    return noMail ? (await post<WrittenJson>(path('users', user, 'invite'), {})).link : undefined
  } catch {
    return undefined // the user exists, and the list offers to resend the invitation
  }
}
