// A delete gives nobody access, unless the user allows that.
import { useState } from 'react'
import { isApiError } from './errors'

export const gainHeaders = (allowed: boolean | undefined): Record<string, string> => (allowed ? { 'Pemba-Allow-Gain': 'true' } : {})

/** needsAllowGain tells whether a delete or its plan has failed because it would give access, or might. */
export const needsAllowGain = (e: unknown): boolean => isApiError(e) && ['WOULD_GRANT', 'NOT_COMPARED'].includes(e.reason)

export type GainChoice = { allowed: boolean; allow: (allowed: boolean) => void }

/** useGainChoice holds the choice for one input, so that it never carries over to another delete. */
export function useGainChoice(input: unknown): GainChoice {
  const id = JSON.stringify([input])
  const [allowedFor, setAllowedFor] = useState('')
  return { allowed: allowedFor === id, allow: (allowed) => setAllowedFor(allowed ? id : '') }
}
