import { useQuery } from '@tanstack/react-query'
import { filterText, noFilter, type Filter } from '../lib/filter'
import { page } from './browse'
import type { ObjectReferenceJson, RelationshipJson } from './gen/authzed/api/v1/core_pb'
import { definitionOf, type Outline } from './schema'

/** Bundle is the relationships of an object by one relation; more: the filter selects further ones. */
export type Bundle = { filter: Filter; rows: RelationshipJson[]; more: boolean }

const most = 100 // relationships of a bundle

/** bundles reads one side of an object. If one page does not hold it, each relation is read by itself, so that a large one hides no other. */
async function bundles(whole: Filter, parts: Filter[], signal: AbortSignal): Promise<Bundle[]> {
  const read = async (f: Filter) => (await page(f, undefined, false, signal, most + 1)).rows
  const first = await read(whole)
  const all = await Promise.all(parts.map(async (filter) => {
    const rows = first.length > most ? await read(filter) : first.filter((r) => r.resource?.objectType === filter.type && r.relation === filter.relation)
    return { filter, rows: rows.slice(0, most), more: rows.length > most }
  }))
  return all.filter((b) => b.rows.length > 0)
}

/** useAround reads the subjects of an object, and the resources whose subject it is. */
export function useAround({ objectType: type = '', objectId: id = '' }: ObjectReferenceJson, outline: Outline) {
  const asResource = { ...noFilter, type, id }
  const asSubject = { ...noFilter, subjectType: type, subjectId: id }
  const own = (definitionOf(outline, type)?.relations ?? []).map((r) => ({ ...asResource, relation: r.name }))
  const others = outline.definitions.flatMap((d) => d.relations.filter((r) => r.subjects.some((s) => s.type === type)).map((r) => ({ ...asSubject, type: d.name, relation: r.name })))
  return useQuery({
    queryKey: ['relationships', 'around', type, id, [...own, ...others].map(filterText)],
    queryFn: async ({ signal }) => {
      const [subjects, resources] = await Promise.all([bundles(asResource, own, signal), bundles(asSubject, others, signal)])
      return { subjects, resources }
    },
  })
}
