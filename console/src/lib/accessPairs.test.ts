import { expect, test } from 'vitest'
import { addToPairs, byOutcome, sortPairs, type AccessPair, type AccessRow } from './accessPairs'

const row = (resource: string, permission: string, more?: Partial<AccessRow>): AccessRow => ({
  resource,
  permission,
  subject: 'user:ana',
  access: 'allowed',
  missingContext: [],
  exceptions: [],
  reason: '',
  ...more,
})

function pairsOf(...parts: AccessRow[][]): AccessPair[] {
  const pairs = new Map<string, AccessPair>()
  for (const part of parts) addToPairs(pairs, part)
  return [...pairs.values()]
}

test('a resource has one entry, which keeps different outcomes apart', () => {
  const pairs = pairsOf(
    [row('doc:a', 'edit'), row('doc:b', 'edit')],
    [row('doc:a', 'view'), row('doc:a', 'share', { access: 'conditional' }), row('doc:a', 'print', { exceptions: ['user:bo'] })],
  )
  expect(pairs.map((p) => byOutcome(p).map((o) => o.permissions))).toEqual([[['edit', 'view'], ['share'], ['print']], [['edit']]])
})

test('resources are ordered by level, then by name', () => {
  const names = new Map([
    ['model:a', { name: 'Travel', about: '' }],
    ['model:z', { name: 'Claims', about: '' }],
  ])
  const want = ['subscription:s', 'model:z', 'model:a', 'diagram:d', 'doc:2', 'doc:10']
  const pairs = pairsOf([...want].sort().map((resource) => row(resource, 'view')))
  expect(sortPairs(pairs, names).map((p) => p.resource)).toEqual(want)
})
