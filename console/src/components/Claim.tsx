import type { JsonObject } from '@bufbuild/protobuf'
import { texts } from '../lib/texts'

type Claimed = { onBehalfOf?: string | undefined; reason?: string | undefined }

const text = (value: unknown) => (typeof value === 'string' ? value : '')

/** claimOf reads the person and the reason in a transaction's metadata. */
export const claimOf = (metadata: JsonObject | undefined) => ({
  onBehalfOf: text(metadata?.['pemba-on-behalf-of']),
  reason: text(metadata?.['pemba-reason']),
})

/** Claim follows the name of a writer, because it is not verified. Its text cannot reorder what surrounds it. */
export function Claim({ of: { onBehalfOf, reason } }: { of: Claimed }) {
  return (
    <>
      {onBehalfOf && (
        <>
          {' '}
          {texts.common.onBehalfOf} <bdi>{onBehalfOf}</bdi>
        </>
      )}
      {reason && (
        <>
          {' '}
          (<bdi>{reason}</bdi>)
        </>
      )}
    </>
  )
}
