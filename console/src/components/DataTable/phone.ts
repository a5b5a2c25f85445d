import type { Column, PhonePlace } from './types'

/** phonePlace is where a column stands in a folded row. By default, the first column and the state make one line, and the second column the other. */
export function phonePlace<T>(column: Column<T>, index: number): PhonePlace {
  if (column.phone) return column.phone
  if (index === 0 || column.id === 'state') return 'title'
  return index === 1 ? 'summary' : 'folded'
}

/** canUnfold tells whether rows need a button that shows all fields with their labels. */
export const canUnfold = <T>(columns: Column<T>[]): boolean => columns.length > 2 || columns.some((c) => c.phone === 'folded')
