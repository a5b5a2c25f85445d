import { targets, type Mapping, type Target } from './columns'

const key = 'pemba.import.columns'

/** remembered is what columns were mapped to before, in this browser. */
export function remembered(): Mapping {
  try {
    const kept: unknown = JSON.parse(localStorage.getItem(key) ?? '{}')
    if (typeof kept !== 'object' || kept === null) return {}
    return Object.fromEntries(Object.entries(kept).filter((e): e is [string, Target] => targets.some((t) => t === e[1])))
  } catch {
    return {}
  }
}

/** remember keeps a mapping, and forgets the columns that were skipped this time. */
export function remember(mapping: Mapping, skipped: readonly string[]): void {
  try {
    const chosen = Object.fromEntries(Object.entries(mapping).filter(([, target]) => target !== 'detected'))
    // In the next file, a column called "id" may be that of another system.
    const kept = Object.entries({ ...remembered(), ...chosen }).filter(([column, target]) => target !== 'id' && column !== '' && !skipped.includes(column))
    localStorage.setItem(key, JSON.stringify(Object.fromEntries(kept)))
  } catch {
    // storage is off: they are guessed again
  }
}
