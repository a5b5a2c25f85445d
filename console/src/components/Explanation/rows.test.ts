import { expect, test } from 'vitest'
import type { ExplainStepJson } from '../../api/gen/pemba/v1/explain_service_pb'
import { tree, walk, type Step } from '../../lib/steps'
import { beginning, excerpt, find, first, keyed, rows, size } from './rows'

const yes = 'PERMISSIONSHIP_HAS_PERMISSION' as const
const no = 'PERMISSIONSHIP_NO_PERMISSION' as const
const many = 10_000

/** wide is a question that goes through very many groups, of which only one grants. */
function wide(granting: number): Step {
  const list: ExplainStepJson[] = [{ permissionship: yes, resource: { objectType: 'document', objectId: 'd' }, relation: 'view', children: Array.from({ length: many }, (_, i) => 1 + 2 * i) }]
  for (let i = 0; i < many; i++) {
    const permissionship = i === granting ? yes : no
    list.push(
      { permissionship, resource: { objectType: 'group', objectId: `g${i}` }, relation: 'member', children: [2 + 2 * i] },
      { permissionship, kind: 'KIND_RELATIONSHIP', resource: { objectType: 'group', objectId: `g${i}` }, relation: 'direct' },
    )
  }
  const root = tree(list)
  if (!root) throw new Error('there is no first step')
  return root
}

const ids = (s: Step): number[] => {
  const all: number[] = []
  walk(s, (x) => all.push(x.id))
  return all
}

test('a row knows its place among all that stand below the same step', () => {
  const root = wide(7)
  const all = rows(root, first(root, 3))
  expect(all).toHaveLength(1 + many + 1) // the question, its groups, and what is below the first one
  expect(all[0]).toMatchObject({ level: 1, place: 1, size: 1, above: -1 })
  expect(all[2]).toMatchObject({ level: 3, place: 1, size: 1, above: 1 })
  expect(all.at(-1)).toMatchObject({ level: 2, place: many, size: many, above: 0 })
})

test('keys go through what is open, and open and close', () => {
  const root = wide(7)
  const open = first(root, 2)
  const all = rows(root, open)
  const press = (at: number, key: string) => keyed(all, at, open, key)
  expect([press(0, 'ArrowDown'), press(0, 'ArrowUp'), press(5, 'Home'), press(0, 'End')]).toEqual([1, 0, 0, all.length - 1])
  expect([press(1, 'ArrowRight'), press(1, 'ArrowLeft'), press(2, 'ArrowLeft')]).toEqual([2, 'toggle', 1]) // the open group, and what is in it
  expect([press(3, 'ArrowRight'), press(3, 'ArrowLeft'), press(3, ' ')]).toEqual(['toggle', 0, 'toggle']) // a closed group
  expect([press(0, 'Enter'), press(0, 'q')]).toEqual(['select', undefined])
})

test('a search leaves what has the text, and the way to it', () => {
  const root = wide(7)
  const found = find(root, ' G9999#direct ')
  expect(found.count).toBe(1)
  expect(found.root && rows(found.root, found.open).map((r) => r.step.id)).toEqual([0, 2 * many - 1, 2 * many])
  expect(find(root, 'Night shift', new Set(['group:g7'])).count).toBe(2)
  expect(find(root, 'nobody')).toMatchObject({ root: undefined, count: 0 })
})

test.each([0, 7, many - 1])('an excerpt is bounded and holds what decided, which is group %i', (granting) => {
  const root = wide(granting)
  const part = excerpt(root, 20, 12)
  expect(part.shown).toBe(20)
  expect(size(part.root)).toBe(20)
  expect(ids(part.root)).toEqual(expect.arrayContaining([0, 1 + 2 * granting, 2 + 2 * granting]))
  expect(part.left.get(0)).toBe(many - part.root.children.length)
  expect(part.root.children.length).toBeLessThanOrEqual(12)
})

test('an excerpt of a small walk is all of it', () => {
  const root = tree([{ children: [1, 2] }, {}, { children: [3] }, {}])
  const part = root && excerpt(root, 20, 12)
  expect(part && ids(part.root)).toEqual([0, 1, 2, 3])
  expect(part?.left.size).toBe(0)
})

test('the beginning of a text ends with a whole line', () => {
  expect(beginning('a\nb\nc', 2)).toEqual({ text: 'a\nb', lines: 3 })
  expect(beginning('a\nb', 2)).toEqual({ text: 'a\nb', lines: 2 })
  expect(beginning('', 2)).toEqual({ text: '', lines: 1 })
})
