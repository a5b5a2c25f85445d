import { list } from './format'
import { texts } from './texts'

/** Item is something that a bulk action affects. */
export type Item = {
  id: string
  name: string
  /** detail tells namesakes apart, as an email address does. */
  detail?: string | undefined
  /** hidden is set if the list does not show its row, because of a filter or paging. */
  hidden?: boolean | undefined
}

const mostNames = 5
const namesBeforeCount = 3

/** fewNames returns all of a short list. Of a long one it returns the first names, and then a count of the others. */
export function fewNames(names: readonly string[]): string[] {
  if (names.length <= mostNames) return [...names]
  return [...names.slice(0, namesBeforeCount), texts.selection.more(names.length - namesBeforeCount)]
}

/** someNames writes "Ann, Bo, Cy, and 20 more". */
export const someNames = (names: readonly string[]): string => list(fewNames(names))

/** fullName writes "Ann Lee (ann@example.com)". */
export const fullName = ({ name, detail }: Item): string => (detail && detail !== name ? `${name} (${detail})` : name)

/** hiddenFirst orders items so that a shortened list begins with those that the user may have forgotten. */
export const hiddenFirst = (items: readonly Item[]): Item[] => [...items.filter((i) => i.hidden), ...items.filter((i) => !i.hidden)]
