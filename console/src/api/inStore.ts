// Changes, comparisons and undo work on the main schema or, inside InStore, on a store.
import { createContext } from 'react'
import { texts } from '../lib/texts'

/** InStore is the id of the store that a page shows. */
export const InStore = createContext<string | undefined>(undefined)

/** confirmed rejects the answer of an older node, which ignores store_id and answers for the main schema. */
export function confirmed<T extends { storeId?: string }>(answer: T, storeId = ''): T {
  if ((answer.storeId ?? '') !== storeId) throw new Error(texts.common.olderNode)
  return answer
}
