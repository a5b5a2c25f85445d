import { expect, it } from 'vitest'
import { addUp } from './effects'

it('adds up like effects, and keeps the others', () => {
  const lost = { kind: 'access_lost', resource: 'model:a', predicate: 'lose access.', users: 1, sentence: 'Bo loses access.' }
  const other = { kind: 'role_lost', sentence: '1 role is deleted.' }
  expect(addUp([other, lost, other, { ...lost, users: 250 }, { ...lost, resource: 'model:b' }]).map((e) => e.sentence)).toEqual([
    '251 users lose access.',
    'Bo loses access.',
    other.sentence,
    other.sentence,
  ])
  expect(
    addUp([
      { ...lost, names: 'Bo' },
      { ...lost, names: 'Cy' },
    ])[0]?.sentence,
  ).toBe('2 users (Bo, Cy) lose access.')
})
