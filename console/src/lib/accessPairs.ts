// An access list for people: one entry for each resource and subject, instead of one for each permission.
export type AccessRow = {
  resource: string
  permission: string
  subject: string
  access: 'allowed' | 'conditional' | 'error'
  missingContext: string[]
  exceptions: string[]
  reason: string
}

/** AccessPair has all permissions of one subject on one resource. */
export type AccessPair = { key: string; resource: string; subject: string; rows: AccessRow[] }

/** addToPairs replaces the pairs that it extends, because a page may still show the earlier ones. */
export function addToPairs(pairs: Map<string, AccessPair>, rows: AccessRow[]): void {
  for (const row of rows) {
    const key = `${row.resource} ${row.subject}`
    pairs.set(key, { key, resource: row.resource, subject: row.subject, rows: [...(pairs.get(key)?.rows ?? []), row] })
  }
}

/** byOutcome joins the permissions of a pair that have the same result, conditions and exceptions. */
export function byOutcome(pair: AccessPair): { outcome: AccessRow; permissions: string[] }[] {
  const found = new Map<string, { outcome: AccessRow; permissions: string[] }>()
  for (const row of pair.rows) {
    const key = JSON.stringify([row.access, row.missingContext, row.exceptions, row.reason])
    const entry = found.get(key) ?? { outcome: row, permissions: [] }
    entry.permissions.push(row.permission)
    found.set(key, entry)
  }
  return [...found.values()]
}

/** portalLevels are the portal's types in the order in which rights flow down. */
const portalLevels = ['installation', 'company', 'subscription', 'group', 'model', 'project', 'diagram']
const collator = new Intl.Collator(undefined, { numeric: true })
type Names = ReadonlyMap<string, { name: string; about: string } | null>

function sortKey(object: string, names: Names | undefined) {
  const type = object.slice(0, object.indexOf(':'))
  const level = portalLevels.indexOf(type)
  const known = names?.get(object)
  return { level: level < 0 ? portalLevels.length : level, type, name: known?.name ?? object, about: known?.about ?? '', object }
}

type SortKey = ReturnType<typeof sortKey>

function compare(a: SortKey, b: SortKey): number {
  if (a.object === b.object) return 0
  if (a.type !== b.type) return a.level - b.level || collator.compare(a.type, b.type)
  return collator.compare(a.name, b.name) || collator.compare(a.about, b.about) || (a.object < b.object ? -1 : 1)
}

/** sortPairs orders by resource and then by subject, each by its type and its name, or its id if it has no name. */
export const sortPairs = (pairs: AccessPair[], names: Names | undefined): AccessPair[] =>
  pairs
    .map((pair) => ({ pair, resource: sortKey(pair.resource, names), subject: sortKey(pair.subject, names) }))
    .sort((a, b) => compare(a.resource, b.resource) || compare(a.subject, b.subject))
    .map(({ pair }) => pair)
