import { useQueryClient } from '@tanstack/react-query'
import { post, type Options } from './client'
import type { RelationshipJson } from './gen/authzed/api/v1/core_pb'
import type { RelationshipUpdateJson, RelationshipUpdate_OperationJson } from './gen/authzed/api/v1/core_pb'
import type { PreconditionJson } from './gen/authzed/api/v1/permission_service_pb'

export type Operation = 'create' | 'touch' | 'delete'
const operations: Record<Operation, RelationshipUpdate_OperationJson> = { create: 'OPERATION_CREATE', touch: 'OPERATION_TOUCH', delete: 'OPERATION_DELETE' }

export const update = (operation: Operation, relationship: RelationshipJson): RelationshipUpdateJson => ({ operation: operations[operation], relationship })

type Write = { updates: RelationshipUpdateJson[]; optionalPreconditions?: PreconditionJson[] }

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
export async function write(w: Write, o: Options): Promise<{ count: number }> {
  await post('/v1/relationships/write', w, o)
  return { count: w.updates.length }
}
