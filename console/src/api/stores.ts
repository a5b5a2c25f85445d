// The stores of OpenFGA's API. Its messages are not in our protos, so the fields that pages use
// are declared here. Every read sees all acknowledged writes, as those of pemba.v1.StoreService do.
import { useInfiniteQuery, useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { exactly } from '../lib/filter'
import { parseMoment } from '../lib/moment'
import { texts } from '../lib/texts'
import { get, patch, post, query, send, type Options } from './client'
import type { RelationshipJson } from './gen/authzed/api/v1/core_pb'
import type { RelationshipFilterJson } from './gen/authzed/api/v1/permission_service_pb'
import type { ExplainResponseJson } from './gen/pemba/v1/explain_service_pb'
import type { DescribeStoreResponseJson, TupleJson, WriteTuplesResponseJson } from './gen/pemba/v1/stores_pb'
import { kept } from './portal/lists'
import { resolve } from './revisions'

export type Store = { id: string; name: string; created_at: string }
export type Context = NonNullable<TupleJson['context']>

/** Key names a tuple. As a filter, each part may be empty, and the object may be "type:". */
export type Key = { user: string; relation: string; object: string }
export type Tuple = Key & { condition?: { name: string; context: Context } | null }
const flat = ({ condition, ...key }: Tuple) => ({ ...key, condition: condition?.name, context: condition?.context })
export type StoredTuple = { key: Tuple; timestamp: string }

/** Allowed is one entry in the […] of a relation. */
export type Allowed = { type: string; relation?: string; wildcard?: object; condition: string }
export type Model = {
  id: string
  type_definitions: { type: string; relations: Record<string, unknown>; metadata: { relations: Record<string, { directly_related_user_types: Allowed[] }> } | null }[]
}

/** Scope is a store and one of its models; '' is whichever is the newest when the server answers. */
export type Scope = { storeId: string; modelId: string }

/** Question is a check or a list. A list has a type, or "type#relation", in place of its user or its object. */
export type Question = Key & { type: string; context: Context; tuples: Tuple[]; at?: string; where?: string }

type Continued = { continuation_token: string }
type Page<T> = { rows: T[]; next: string; /** at is the token of an earlier state that all pages share. */ at?: string }

const consistency = 'HIGHER_CONSISTENCY'
const pageSize = 100
const modelsPerPage = 20 // each comes whole
const remedies = 5

const path = (...parts: string[]): string => '/stores/' + parts.map(encodeURIComponent).join('/')

/** sendAt reads the state of a token or, without one, the present. */
const sendAt = (at: string, to: string, body: unknown, o: Options): Promise<Response> =>
  send('POST', to, body, { ...o, headers: { ...o.headers, ...(at ? { 'Pemba-At': at } : {}) } })

const describe = (storeId: string, modelId: string, signal?: AbortSignal) => post<DescribeStoreResponseJson>('/pemba/v1/stores/describe', { storeId, modelId }, { signal })

function usePages<T>(key: readonly unknown[], read: (after: string, signal: AbortSignal, at: string) => Promise<Page<T>>) {
  const list = useInfiniteQuery({
    queryKey: ['stores', ...key],
    queryFn: ({ pageParam, signal }) => read(pageParam.after, signal, pageParam.at),
    initialPageParam: { after: '', at: '' },
    getNextPageParam: (last) => (last.next ? { after: last.next, at: last.at ?? '' } : undefined),
  })
  return { ...list, rows: list.data?.pages.flatMap((p) => p.rows) ?? [] }
}

export type Pages<T> = ReturnType<typeof usePages<T>>

export const useStores = (name: string) => usePages(['', name], async (after, signal) => {
  const r = await get<{ stores: Store[] } & Continued>('/stores' + query({ name, page_size: pageSize, continuation_token: after }), { signal })
  return { rows: r.stores, next: r.continuation_token }
})

/** useStore describes a store with one of its models, by default the newest. */
export const useStore = (storeId: string, modelId = '') => kept(useQuery({
  queryKey: ['stores', storeId, 'described', modelId],
  queryFn: ({ signal }) => describe(storeId, modelId, signal),
}))

/** useModelIds lists the models of a store, the newest first. It reads them again when there is a newer one. */
export const useModelIds = (storeId: string, newest: string) => usePages([storeId, 'models', newest], async (after, signal) => {
  const r = await get<{ authorization_models: Model[] } & Continued>(path(storeId, 'authorization-models') + query({ page_size: modelsPerPage, continuation_token: after }), { signal })
  return { rows: r.authorization_models.map((m) => m.id), next: r.continuation_token }
})

/** useShapes lists the kinds of tuples that a model allows. */
export const useShapes = (scope: Scope) => (useModel(scope)?.type_definitions ?? []).flatMap(({ type, metadata }) =>
  Object.entries(metadata?.relations ?? {}).flatMap(([relation, r]) => r.directly_related_user_types.map((user) => ({ type, relation, subjectType: user.type }))))

/** useModel is for suggestions, so forms must work without it. */
export function useModel({ storeId, modelId }: Scope): Model | undefined {
  const newest = useStore(storeId).data?.modelId ?? ''
  const id = modelId || newest
  return useQuery({
    queryKey: ['store model', storeId, id],
    queryFn: ({ signal }) => get<{ authorization_model: Model }>(path(storeId, 'authorization-models', id), { signal }),
    enabled: id !== '',
    staleTime: Infinity, // a model never changes
  }).data?.authorization_model
}

export const useTuples = (storeId: string, filter: Key) => usePages([storeId, 'tuples', filter], async (after, signal) => {
  const r = await post<{ tuples: StoredTuple[] } & Continued>(path(storeId, 'read'), { tuple_key: filter, page_size: pageSize, continuation_token: after, consistency }, { signal })
  return { rows: r.tuples, next: r.continuation_token }
})

export const useExplanation = (scope: Scope, q: Question) => useQuery({
  queryKey: ['stores', scope.storeId, 'check', scope.modelId, q],
  queryFn: async ({ signal }) => {
    const past = q.at ? await resolve(parseMoment(q.at), signal) : undefined
    return post<ExplainResponseJson>('/pemba/v1/stores/explain', {
      ...scope, user: q.user, relation: q.relation, object: q.object, context: q.context, ...(past ? { at: past.token?.token } : { remedies }),
      contextualTuples: q.tuples.map(flat),
    }, { signal })
  },
})

type User = { object?: { id: string }; userset?: { id: string } } // neither: the wildcard

/** useList lists the users who have a relation to an object, or the objects to which a user has one. */
export const useList = (kind: 'who' | 'what', scope: Scope, q: Question) => usePages([scope.storeId, kind, scope.modelId, q], async (after, signal, pinned) => {
  const at = pinned || (q.at && (await resolve(parseMoment(q.at), signal)).token?.token) || ''
  const [type = '', relation = ''] = q.type.split(/#(.*)/)
  const [objectType, id] = q.object.split(/:(.*)/)
  const [call, asked] = kind === 'who'
    ? ['list-users', { object: { type: objectType, id }, user_filters: [{ type, relation }], contextual_tuples: q.tuples }]
    : ['list-objects', { user: q.user, type: q.type, contextual_tuples: { tuple_keys: q.tuples } }]
  const body = { ...asked, relation: q.relation, context: q.context, authorization_model_id: scope.modelId, consistency }
  const where: Record<string, string> = q.where ? { 'Pemba-Where': encodeURIComponent(q.where) } : {}
  const answer = await sendAt(at, path(scope.storeId, call), body, { signal, headers: { 'Pemba-Limit': String(pageSize), 'Pemba-Next': after, ...where } })
  const { objects, users = [] } = (await answer.json()) as { objects?: string[]; users?: User[] }
  return {
    rows: objects ?? users.map((u) => (u.userset ? `${type}:${u.userset.id}#${relation}` : `${type}:${u.object?.id ?? '*'}`)),
    next: answer.headers.get('Pemba-Next') ?? '',
    at,
  }
})

/** readStore reads the newest model and all tuples at one revision. */
export async function readStore(storeId: string, onProgress: (tuples: number) => void, signal: AbortSignal) {
  const { name = '', modelId = '', modelText: text = '' } = await describe(storeId, '', signal)
  const at = (await resolve({}, signal)).token?.token ?? ''
  if ((await describe(storeId, '', signal)).modelId !== modelId) throw new Error(texts.stores.editor.conflict)
  const { authorization_model: model } = await get<{ authorization_model: Model }>(path(storeId, 'authorization-models', modelId), { signal })
  const tuples: Tuple[] = []
  let after = ''
  do {
    const answer = await sendAt(at, path(storeId, 'read'), { page_size: pageSize, continuation_token: after }, { signal })
    const page = (await answer.json()) as { tuples: StoredTuple[] } & Continued
    tuples.push(...page.tuples.map((row) => row.key))
    onProgress(tuples.length)
    after = page.continuation_token
  } while (after)
  return { name, text, model, tuples }
}

/** useRefresh returns a function that reads again what is shown of a store. */
export function useRefresh(storeId: string): () => Promise<void> {
  const client = useQueryClient()
  return () => client.invalidateQueries({ queryKey: ['stores', storeId] })
}

/** useChange makes a change and reads all stores again, except one that it deletes: that one's page is still open. */
export function useChange<V, R>(change: (variables: V) => Promise<R>, deleted?: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: change,
    onSettled: async () => {
      await client.invalidateQueries({ queryKey: ['stores'], refetchType: 'none' })
      await client.refetchQueries({ queryKey: ['stores'], type: 'active', predicate: (q) => q.queryKey[1] !== deleted })
    },
  })
}

/** useSaveStore renames a store or, without an id, creates one. */
export const useSaveStore = (id: string | undefined) => useChange((name: string) => (id ? patch<Store>(path(id), { name }) : post<Store>('/stores', { name })))

export const useDeleteStore = (id: string) => useChange<void, Response>(() => send('DELETE', path(id), undefined, {}), id)

export const addTuple = ({ storeId, modelId }: Scope, tuple: Tuple, o: Options) =>
  post(path(storeId, 'write'), { writes: { tuple_keys: [tuple] }, authorization_model_id: modelId }, o)

/** checkNewest stops a save if somebody has written a model since the editor read one. */
async function checkNewest(storeId: string, seen: string) {
  if (((await describe(storeId, '')).modelId ?? '') !== seen) throw new Error(texts.stores.editor.conflict)
}

/** writeTuples sends the model and all tuples at once, because only the server can split them safely. */
export async function writeTuples(storeId: string, tuples: Tuple[], model: string | undefined, seen: string, o: Options) {
  if (model) await checkNewest(storeId, seen)
  return post<WriteTuplesResponseJson>('/pemba/v1/stores/write-tuples', { storeId, model, tuples: tuples.map(flat), skipInvalid: true }, o)
}

/** writeModel returns the new model's id. */
export async function writeModel(storeId: string, json: string, seen: string, o: Options): Promise<string> {
  await checkNewest(storeId, seen)
  return (await post<{ authorization_model_id: string }>(path(storeId, 'authorization-models'), json, o)).authorization_model_id
}

/** relationshipOf is a tuple in the form in which plans take it. */
export function relationshipOf({ user, relation, object, condition }: Tuple): RelationshipJson {
  const reference = (text: string) => ({ objectType: text.split(':')[0], objectId: text.split(/:(.*)/)[1] })
  const [subject = '', optionalRelation] = user.split('#')
  const optionalCaveat = condition ? { caveatName: condition.name, context: condition.context } : undefined
  return { resource: reference(object), relation, subject: { object: reference(subject), optionalRelation }, optionalCaveat }
}

/** relationshipFilterOf selects what a key selects as a filter. */
export function relationshipFilterOf(key: Key): RelationshipFilterJson {
  const { resource, relation, subject } = relationshipOf(key)
  return {
    // The server refuses an empty part, which may be a mistake, but not a missing one.
    resourceType: resource?.objectType || undefined, optionalResourceId: resource?.objectId || undefined, optionalRelation: relation || undefined,
    optionalSubjectFilter: key.user ? exactly({ subject }).optionalSubjectFilter : undefined,
  }
}
