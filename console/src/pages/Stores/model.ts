// What the pages read from a model.
import type { Allowed, Model } from '../../api/stores'
import type { Fields, Part } from './fields'

const typeOf = (text = ''): string => text.trim().split(':')[0] ?? ''
const unique = (names: string[]): string[] => [...new Set(names)].sort()
const allowed = (type: Model['type_definitions'][number], relation: string): Allowed[] => type.metadata?.relations[relation]?.directly_related_user_types ?? []

/** suggestions are what a field may begin with, given the others. direct leaves out relations that take no tuples. */
export function suggestions(model: Model | undefined, part: Part, fields: Fields, direct: boolean): string[] {
  const types = model?.type_definitions ?? []
  const objects = types.filter((d) => Object.keys(d.relations).length > 0)
  switch (part) {
    case 'user': return unique(types.map((d) => d.type + ':'))
    case 'object': return unique(objects.map((d) => d.type + ':'))
    case 'objectType': return unique(objects.map((d) => d.type))
    case 'userType': return unique(types.flatMap((d) => Object.keys(d.relations).flatMap((r) => allowed(d, r))).map((a) => (a.relation ? `${a.type}#${a.relation}` : a.type)))
    case 'relation': {
      const chosen = types.find((d) => d.type === typeOf(fields.objectType ?? fields.object))
      return unique((chosen ? [chosen] : types).flatMap((d) => Object.keys(d.relations).filter((r) => !direct || allowed(d, r).length > 0)))
    }
  }
}

/** conditionsFor lists the conditions that a tuple may have. */
export function conditionsFor(model: Model | undefined, { user, relation = '', object }: Fields): string[] {
  const type = model?.type_definitions.find((d) => d.type === typeOf(object))
  return unique((type ? allowed(type, relation) : []).filter((a) => a.condition && a.type === typeOf(user)).map((a) => a.condition))
}

/** writtenAt reads the time from the id of a model. A ULID begins with its milliseconds, in 10 digits of base 32. */
export const writtenAt = (id: string): Date => new Date([...id.slice(0, 10)].reduce((ms, digit) => ms * 32 + '0123456789ABCDEFGHJKMNPQRSTVWXYZ'.indexOf(digit), 0))
