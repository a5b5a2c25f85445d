import { Checkbox } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { EffectJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { PreviewResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { texts } from '../../lib/texts'
import { Failure } from '../Failure'
import { EffectList } from './Effects'

const t = texts.removals.retained

type Choice = { restore: boolean; onRestore: (restore: boolean) => void }

/** RestoreRoles asks whether users who return get their retained roles back, if a preview names any. */
export function RestoreRoles({ effects, restore, onRestore }: Choice & { effects: readonly EffectJson[] | undefined }) {
  if (!restore && !effects?.some((e) => e.restorable)) return null
  return <Checkbox mt="xs" label={t.restore} checked={restore} onChange={(e) => onRestore(e.currentTarget.checked)} />
}

/** useReturning previews a request that may bring users back into a subscription. */
export const useReturning = (at: string, request: object, enabled: boolean) =>
  useQuery({
    queryKey: ['returning', at, request], // not under 'portal', or saving would preview the saved change again
    queryFn: ({ signal }) => post<PreviewResponseJson>(at, request, { signal }),
    enabled,
    gcTime: 0,
    retry: false,
  })

/** Returning names the earlier roles of users who return, and offers to restore the retained ones. */
export function Returning({ preview, ...choice }: Choice & { preview: ReturnType<typeof useReturning> }) {
  const effects = preview.data?.allowed ? (preview.data.effects ?? []) : []
  if (effects.length === 0 && !choice.restore) return null
  return (
    <div role="status">
      <EffectList effects={effects} />
      <RestoreRoles effects={effects} {...choice} />
      {preview.isError && <Failure error={preview.error} what={texts.portal.effects} retry={preview.refetch} />}
    </div>
  )
}
