import { expect, test } from 'vitest'
import { compare, holders, type Found } from './compare'

/** found reads "ana", "ana?ip" (conditional) or "* eve bo?ip" (a wildcard with exceptions). */
function found(text: string): Found {
  const [self = '', ...excluded] = text.split(' ')
  const held = (word: string) => ({
    id: 'user:' + word.split('?')[0],
    conditional: word.includes('?') ? word.split('?').slice(1) : undefined,
  })
  return { ...held(self), excluded: excluded.map(held) }
}

test.each([
  [['b', 'a'], ['b', 'c'], 'a first, b both, c second'],
  [['* eve'], ['ana', 'eve'], '* first, ana both, eve second'],
  [['*'], ['* eve'], '* both, eve first'],
  [['* eve'], ['* eve'], '* both'],
  [['*'], ['* eve?ip'], '* both, eve conditional'],
  [['ana'], ['ana?ip'], 'ana conditional'],
  [['ana?ip'], ['ana?ip'], 'ana conditional'],
  [['*?ip'], ['ana'], '* first, ana conditional'],
  [['*', 'ana?ip'], ['ana'], '* first, ana both'],
  [['*?ip', 'ana'], ['ana'], '* first, ana both'],
])('%j compared with %j', (first, second, want) => {
  const pairs = compare(first.map(found), second.map(found))
  expect(pairs.map((p) => `${p.id.slice('user:'.length)} ${p.compared}`).join(', ')).toBe(want)
})

test('a conditional exception may hold the permission, and a certain one does not', () => {
  const all = holders([found('*?hour eve bo?ip')])
  expect(all.map((f) => [f.id, f.conditional])).toEqual([
    ['user:*', ['hour']],
    ['user:bo', ['hour', 'ip']],
  ])
})
