import { useMutation, useQueryClient } from '@tanstack/react-query'
import { post } from './client'
import { ApiError } from './errors'
import type { ObjectReferenceJson, RelationshipJson, ZedTokenJson } from './gen/authzed/api/v1/core_pb'
import type { RelationshipUpdateJson, RelationshipUpdate_OperationJson } from './gen/authzed/api/v1/core_pb'
import type { DeleteRelationshipsResponseJson, PreconditionJson, RelationshipFilterJson, WriteRelationshipsResponseJson } from './gen/authzed/api/v1/permission_service_pb'
import type { DeleteObjectResponseJson, ImportUpdatesResponseJson } from './gen/pemba/v1/transaction_service_pb'

export type Operation = 'create' | 'touch' | 'delete'
const operations: Record<Operation, RelationshipUpdate_OperationJson> = { create: 'OPERATION_CREATE', touch: 'OPERATION_TOUCH', delete: 'OPERATION_DELETE' }

export const update = (operation: Operation, relationship: RelationshipJson): RelationshipUpdateJson => ({ operation: operations[operation], relationship })

/** Deletion is a finished delete: its message, and the tokens of its transactions. */
export type Deletion = { text: string; tokens: ZedTokenJson[] }

type Write = { updates: RelationshipUpdateJson[]; preconditions?: PreconditionJson[] }

/** what a write makes old: everything that was asked of relationships. */
export const answers = [['stores'], ['relationships'], ['explain'], ['ids'], ['history'], ['assertions']] as const

/** useForget has the page ask again for all that a write may have changed. */
export function useForget(): () => Promise<void> {
  const client = useQueryClient()
  return async () => {
    client.removeQueries({ queryKey: ['comparison'], type: 'inactive' })
    await Promise.all(answers.map((queryKey) => client.invalidateQueries({ queryKey })))
  }
}

/** write writes relationships, all or none. */
const write = (w: Write) => post<WriteRelationshipsResponseJson>('/v1/relationships/write', { updates: w.updates, optionalPreconditions: w.preconditions ?? [] })

/** useWrite writes, and then brings the page up to date. */
export function useWrite() {
  const forget = useForget()
  return useMutation({ mutationFn: write, onSuccess: forget })
}

/** importUpdates sends everything at once, because only the server can split it safely. */
export const importUpdates = (updates: RelationshipUpdateJson[], signal: AbortSignal) => post<ImportUpdatesResponseJson>('/pemba/v1/transactions/import-updates', { updates }, { signal })

const remove = (request: object) => post<DeleteRelationshipsResponseJson>('/v1/relationships/delete', request)

/** useBulkDelete deletes up to limit matches of a filter, or all if no such page is safe. */
export function useBulkDelete() {
  const forget = useForget()
  return useMutation({
    mutationFn: (d: { filter: RelationshipFilterJson; limit: number }): Promise<DeleteRelationshipsResponseJson & { unpaged?: boolean }> =>
      remove({ relationshipFilter: d.filter, optionalLimit: d.limit, optionalAllowPartialDeletions: true }).catch(async (error: unknown) => {
        if (!(error instanceof ApiError && error.code === 'FAILED_PRECONDITION' && error.message.includes('must be written atomically'))) throw error
        return { ...(await remove({ relationshipFilter: d.filter })), unpaged: true }
      }),
    onSuccess: forget,
  })
}

/** useDeleteObject deletes an object as resource and as subject, in one transaction. */
export function useDeleteObject() {
  const forget = useForget()
  return useMutation({ mutationFn: (object: ObjectReferenceJson) => post<DeleteObjectResponseJson>('/pemba/v1/objects/delete', { object }), onSuccess: forget })
}
