import { createContext, use } from 'react'
import { useQueries, useQuery } from '@tanstack/react-query'
import { get, query } from '../client'
import type { ListObjectsResponseJson, NamedObjectJson } from '../gen/pemba/portal/v1/audit_pb'
import { atLeast, may, useMe, type Me } from '../me'

/** Named is what an object is called, and what tells it from others of that name. */
export type Named = { name: string; about: string }

/** knows tells whether the portal says what objects are called: to administrators, observers, and to keys with the role admin. */
const knows = (me: Me): boolean => me.portal && (may(me, 'read_audit') || atLeast(me.workbench, me.operator ? 'admin' : 'read'))

const together = 50 // names that one call asks for
type Asked = { object: string; tell: (n: Named | null) => void; fail: (error: unknown) => void }
let waiting: Asked[] = []

/** nameOf asks for one name, together with all others that are wanted at the same moment. */
const nameOf = (object: string): Promise<Named | null> => new Promise((tell, fail) => {
  if (waiting.push({ object, tell, fail }) === 1) setTimeout(ask)
})

function ask(): void {
  const all = waiting
  waiting = []
  for (let i = 0; i < all.length; i += together) {
    const part = all.slice(i, i + together)
    const wanted = new URLSearchParams(part.map((a) => ['objects', a.object]))
    get<ListObjectsResponseJson>(`/portal/v1/objects?${wanted.toString()}`).then(({ objects }) => {
      const found = new Map((objects ?? []).map((o) => [o.object, o]))
      for (const a of part) a.tell(named(found.get(a.object)))
    }, (error: unknown) => part.forEach((a) => a.fail(error)))
  }
}

const named = (o: NamedObjectJson | undefined): Named | null => (o?.name ? { name: o.name, about: o.about ?? '' } : null)

const types = ['user', 'service', 'company', 'subscription', 'model', 'project', 'diagram', 'group', 'job_title'] // that have names

const nameable = (me: Me, objects: readonly string[]): string[] =>
  (knows(me) ? [...new Set(objects)].filter((o) => /^[^:#]+:[^:#*]+$/.test(o) && types.includes(o.slice(0, o.indexOf(':')))) : [])

/** PortalNames is false inside a store of OpenFGA's API, whose "user:1" is not the portal's. */
export const PortalNames = createContext(true)

/** useNames tells what objects such as "model:m1" are called; what has no name, or is not the portal's, is left out. */
export function useNames(objects: readonly string[]): ReadonlyMap<string, Named> {
  const wanted = nameable(useMe(), use(PortalNames) ? objects : [])
  return useQueries({
    queries: wanted.map((o) => ({ queryKey: ['portal', 'name', o], queryFn: () => nameOf(o), staleTime: 60_000, retry: false })),
    combine: (all) => new Map(all.flatMap(({ data }, i) => (data ? [[wanted[i] ?? '', data] as const] : []))),
  })
}

const atOnce = 100 * together // a browser refuses to queue thousands of requests

/** allNames asks for the names of any number of objects. */
export async function allNames(me: Me, objects: readonly string[]): Promise<ReadonlyMap<string, Named | null>> {
  const wanted = nameable(me, objects)
  const names = new Map<string, Named | null>()
  for (let i = 0; i < wanted.length; i += atOnce) await Promise.all(wanted.slice(i, i + atOnce).map(async (o) => names.set(o, await nameOf(o))))
  return names
}

/** useAllNames is useNames for thousands of objects: it answers once, when all names are there. */
export function useAllNames(objects: readonly string[], enabled: boolean): ReadonlyMap<string, Named | null> | undefined {
  const me = useMe()
  const wanted = nameable(me, enabled ? objects : [])
  return useQuery({ queryKey: ['names', wanted], queryFn: () => allNames(me, wanted), enabled: wanted.length > 0, staleTime: 60_000 }).data
}

/** findObjects finds objects by their names; without a portal there are none. */
export async function findObjects(me: Me, search: string, type: string, signal: AbortSignal): Promise<NamedObjectJson[]> {
  if (!knows(me) || search.trim() === '') return []
  return (await get<ListObjectsResponseJson>('/portal/v1/objects' + query({ search, type }), { signal })).objects ?? []
}
