// What the results of a lookup mean for one subject or resource, and how two lookups differ.

/** Held is a permission that is granted, or that depends on the values named in conditional. */
export type Held = { conditional: string[] | undefined }

/** Found is a result of a lookup. Only a wildcard has exceptions; a conditional one may or may not apply. */
export type Found = Held & { id: string; excluded: (Held & { id: string })[] }

/** Compared is which of two lookups grant the permission. It is conditional if both may, and at least one depends on values. */
export type Compared = 'both' | 'first' | 'second' | 'conditional'

export type Pair = { id: string; first: Found | undefined; second: Found | undefined; compared: Compared }

export const isWildcard = (id: string): boolean => id.endsWith(':*')

const joined = (a: Held, b: Held): string[] => [...new Set([...(a.conditional ?? []), ...(b.conditional ?? [])])]

/** either is the union of two ways to hold a permission. */
function either(a: Found | undefined, b: Found | undefined): Found | undefined {
  if (!a || !b) return a ?? b
  return { ...a, conditional: a.conditional && b.conditional && joined(a, b) }
}

/** answers returns what a check would say of any id, also of one that only the wildcard covers. Undefined is a denial. */
function answers(results: readonly Found[]): (id: string) => Found | undefined {
  const listed = new Map<string, Found | undefined>()
  for (const found of results) listed.set(found.id, either(listed.get(found.id), found))
  const wildcard = results.find((found) => isWildcard(found.id))
  const exceptions = new Map(wildcard?.excluded.map((e) => [e.id, e]))
  const byWildcard = (id: string): Found | undefined => {
    if (!wildcard) return undefined
    const exception = exceptions.get(id)
    if (!exception) return { id, conditional: wildcard.conditional, excluded: [] }
    return exception.conditional && { id, conditional: joined(wildcard, exception), excluded: [] }
  }
  return (id) => either(listed.get(id), byWildcard(id))
}

const idsOf = (results: readonly Found[]): string[] => [...new Set(results.flatMap((f) => [f.id, ...f.excluded.map((e) => e.id)]))]

/** holders are the results as checks would answer them. A conditional exception is among them, because it may hold the permission. */
export function holders(results: readonly Found[]): Found[] {
  const answerOf = answers(results)
  return idsOf(results).flatMap((id) => answerOf(id) ?? [])
}

function placeOf(first: Found | undefined, second: Found | undefined): Compared {
  if (!first) return 'second'
  if (!second) return 'first'
  return first.conditional || second.conditional ? 'conditional' : 'both'
}

/** compare has a pair for each id that either lookup names and at least one may grant, in the order of the ids. */
export function compare(first: readonly Found[], second: readonly Found[]): Pair[] {
  const [inFirst, inSecond] = [answers(first), answers(second)]
  return idsOf([...first, ...second])
    .sort()
    .map((id) => ({ id, first: inFirst(id), second: inSecond(id) }))
    .filter((pair) => pair.first ?? pair.second)
    .map((pair) => ({ ...pair, compared: placeOf(pair.first, pair.second) }))
}
