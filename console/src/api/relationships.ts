import { useMutation, useQueryClient } from '@tanstack/react-query'
import { post } from './client'
import type { RelationshipJson, ZedTokenJson } from './gen/authzed/api/v1/core_pb'
import type { RelationshipUpdateJson, RelationshipUpdate_OperationJson } from './gen/authzed/api/v1/core_pb'
import type { DeleteRelationshipsResponseJson, PreconditionJson, RelationshipFilterJson, WriteRelationshipsResponseJson } from './gen/authzed/api/v1/permission_service_pb'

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
    await Promise.all(answers.map((queryKey) => client.invalidateQueries({ queryKey })))
  }
}

/** write writes relationships, all or none. */
export const write = (w: Write) => post<WriteRelationshipsResponseJson>('/v1/relationships/write', { updates: w.updates, optionalPreconditions: w.preconditions ?? [] })

/** useWrite writes, and then brings the page up to date. */
export function useWrite() {
  const forget = useForget()
  return useMutation({ mutationFn: write, onSuccess: forget })
}

/** useBulkDelete deletes what a filter selects, at most limit of it in one transaction. */
export function useBulkDelete() {
  const forget = useForget()
  return useMutation({
    mutationFn: (d: { filter: RelationshipFilterJson; limit: number }) =>
      post<DeleteRelationshipsResponseJson>('/v1/relationships/delete', { relationshipFilter: d.filter, optionalLimit: d.limit, optionalAllowPartialDeletions: true }),
    onSuccess: forget,
  })
}
