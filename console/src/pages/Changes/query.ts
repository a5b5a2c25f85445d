import { use } from 'react'
import { useInfiniteQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { ListChangesRequestJson, ListChangesResponseJson, RevisionChangesJson } from '../../api/gen/pemba/v1/change_service_pb'
import { InStore } from '../../api/inStore'
import { useMe, type Me } from '../../api/me'
import { findObjects } from '../../api/portal/names'
import { faultsOf } from '../../lib/faults'
import { parseFilter, toRequest } from '../../lib/filter'
import { parseMoment } from '../../lib/moment'
import { parseContext, shortened } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

/** Asked holds the fields of both views, as in the URL. */
export type Asked = Partial<Record<'from' | 'to' | 'filter' | 'actor' | 'permission' | 'resource' | 'subject' | 'context', string>> & { kind?: keyof typeof kinds }
export type Props = { asked: Asked; onAsk: (a: Asked) => void }

const kinds = { created: 'KIND_CREATED', replaced: 'KIND_REPLACED', deleted: 'KIND_DELETED', schema: 'KIND_SCHEMA', expired: 'KIND_EXPIRED', documents: 'KIND_UNSPECIFIED' } as const

/** useFields edits what is asked. valid and the errors describe the submitted values; onSame runs if those are submitted again. */
export function useFields({ asked, onAsk }: Props) {
  const [draft, setDraft] = useFollowing(JSON.stringify(asked), asked)
  const storeId = use(InStore)
  const faults = faultsOf<keyof Asked>({ from: parseMoment, to: parseMoment, filter: (text) => parseFilter(text, storeId), context: parseContext }, asked)
  const field = (name: keyof Asked) => ({
    value: draft[name] ?? '',
    error: faults[name],
    onChange: (to: string | { currentTarget: { value: string } }) => setDraft({ ...draft, [name]: typeof to === 'string' ? to : to.currentTarget.value }),
  })
  const valid = Object.keys(faults).length === 0
  const submit = (onSame: () => unknown) => {
    const next: Asked = Object.fromEntries(Object.entries(draft).map(([name, value]) => [name, value?.trim() || undefined]))
    if (valid && JSON.stringify(next) === JSON.stringify(asked)) onSame()
    else onAsk(next)
  }
  return { field, valid, submit }
}

export const filterOf = (a: Asked, storeId: string | undefined) => (a.filter ? toRequest(parseFilter(a.filter, storeId)) : undefined)

function bound(text: string | undefined): { revision?: string; time?: string } {
  const m = text ? parseMoment(text) : {}
  return m.ago ? { time: new Date(Date.now() - 1000 * Number.parseFloat(m.ago)).toISOString() } : m
}

const nextOf = (page: ListChangesResponseJson) => (Number(page.nextRevision ?? 0) > 0 ? page.nextRevision : undefined)

/** authorFilter resolves whatever the Author column shows, or an email address. The server can filter only by one exact actor. */
async function authorFilter(me: Me, text: string | undefined, signal: AbortSignal): Promise<{ actor?: string; matches?: (actor: string) => boolean }> {
  if (!text) return {}
  if (text === texts.workbench.history.nobody) return { matches: (actor) => actor === '' || actor === text }
  if (text.includes('…')) return { matches: (actor) => shortened(actor) === text }
  const found = text.includes(':') ? [] : await findObjects(me, text, 'user', signal)
  const people = found.filter((p) => [p.name, p.about].some((s) => s?.toLowerCase() === text.toLowerCase())).map((p) => p.object)
  return people.length > 1 ? { matches: (actor) => people.includes(actor) } : { actor: people[0] ?? text }
}

const hasDocuments = (c: RevisionChangesJson) => Number(c.documents ?? 0) > 0
const onlyDocuments = (c: RevisionChangesJson) => hasDocuments(c) && !c.schema && [c.created, c.replaced, c.deleted, c.tuples].every((n) => Number(n ?? 0) === 0)

const minRows = 20
const maxLimit = 1000

export function useChangeList(a: Asked, storeId: string | undefined, enabled: boolean) {
  const me = useMe()
  return useInfiniteQuery({
    queryKey: storeId ? ['stores', storeId, 'changes', a] : ['history', 'changes', a],
    queryFn: async ({ signal, pageParam }) => {
      const [from, to] = [bound(a.from), bound(a.to)]
      const { actor, matches } = await authorFilter(me, a.actor, signal)
      const request: ListChangesRequestJson = {
        fromRevision: from.revision, since: from.time, toRevision: pageParam || to.revision, until: to.time, actor, filter: filterOf(a, storeId), kind: a.kind && kinds[a.kind], examples: 10, storeId,
      }
      const changes: RevisionChangesJson[] = []
      let documentsHidden = false
      for (;;) { // an empty page need not be the last
        const page = await post<ListChangesResponseJson>('/pemba/v1/changes/list', request, { signal })
        request.toRevision = nextOf(page)
        const all = page.changes ?? []
        const kept = all.filter((c) => (a.kind === 'documents' ? hasDocuments(c) : !onlyDocuments(c)) && (matches?.(c.actor ?? '') ?? true))
        documentsHidden ||= !a.kind && all.some(onlyDocuments)
        changes.push(...kept)
        const thinned = kept.length < all.length
        if (changes.length >= (thinned ? minRows : 1) || !request.toRevision) return { ...page, changes, documentsHidden }
        if (thinned) request.limit = maxLimit
      }
    },
    initialPageParam: '',
    getNextPageParam: nextOf,
    staleTime: 0,
    enabled,
  })
}
