// Changes, comparisons and undo work on the main schema or, inside InStore, on a store.
import { createContext } from 'react'

/** InStore is the id of the store that a page shows. */
export const InStore = createContext<string | undefined>(undefined)
