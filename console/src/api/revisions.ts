import { parseMoment } from '../lib/moment'
import { post } from './client'
import { consistency } from './freshness'
import type { ConsistencyJson } from './gen/authzed/api/v1/permission_service_pb'
import type { ResolveRevisionRequestJson, ResolveRevisionResponseJson } from './gen/pemba/v1/revision_service_pb'

export const resolve = (of: ResolveRevisionRequestJson, signal?: AbortSignal) => post<ResolveRevisionResponseJson>('/pemba/v1/revisions/resolve', of, { signal })

/** at is the consistency of a read at a revision or time; without one, of a read now. */
export async function at(moment: string | undefined, full: boolean, signal?: AbortSignal): Promise<ConsistencyJson> {
  return moment ? { atExactSnapshot: (await resolve(parseMoment(moment), signal)).token } : consistency(full)
}
