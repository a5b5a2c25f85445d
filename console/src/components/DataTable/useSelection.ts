import { useState } from 'react'
import type { Item } from '../../lib/items'
import { useFollowing } from '../../lib/useFollowing'
import type { RowRange } from './types'

type Options = {
  /** scope clears the selection whenever it changes. It is usually the filter. */
  scope?: string
  /** beyondRows lets the selection hold what is not among the rows: what a filter hides, or what is not loaded. */
  beyondRows?: boolean
}

export type Selection<T> = ReturnType<typeof useSelection<T>>

/** useSelection holds the selected rows of a DataTable, and knows which of them the table does not show. describe's id must be the row's key. */
export function useSelection<T>(rows: readonly T[], describe: (row: T) => Item, { scope = '', beyondRows = false }: Options) {
  const [stored, store] = useFollowing<ReadonlyMap<string, T>>(scope, new Map())
  const [range, setRange] = useState<RowRange>()
  const entry = (row: T) => [describe(row).id, row] as const
  const entries = rows.map(entry)
  const listed = new Map(entries)
  const shown = new Map(entries.slice(range?.start, range?.end))
  const pick = (keys: Iterable<string>) =>
    new Map(
      [...keys].flatMap((key) => {
        const row = listed.get(key) ?? (beyondRows ? stored.get(key) : undefined)
        return row === undefined ? [] : [[key, row] as const]
      }),
    )
  const selected = pick(stored.keys())
  return {
    rows: [...selected.values()],
    /** items describe rows, in the same order. */
    items: [...selected].map(([key, row]): Item => ({ ...describe(row), hidden: !shown.has(key) })),
    /** complete is set if every loaded row is selected. */
    complete: entries.every(([key]) => selected.has(key)),
    replace: (all: readonly T[]) => store(new Map(all.map(entry))),
    clear: () => store(new Map()),
    /** table has the props of the DataTable. */
    table: { selected: new Set(selected.keys()), onSelect: (keys: ReadonlySet<string>) => store(pick(keys)), onPage: setRange },
  }
}
