import { expect, test } from 'vitest'
import { parseRelationship } from './relationship'
import { denial, saying, spoken } from './spoken'
import { tree } from './steps'

const names = new Map([['user:u1', { name: 'Lena Vogt' }], ['model:m1', { name: 'Motor claims' }], ['group:g1', { name: 'Fraud squad' }]])

test.each([
  ['model:m1#editor@user:u1', 'Lena Vogt is editor of Motor claims'],
  ['model:m1#editor@group:g1#member', 'Every member of Fraud squad is editor of Motor claims'],
  ['claim:c5#adjuster@team:t1#member', 'team:t1#member is adjuster of claim:c5'],
])('%s', (text, want) => expect(saying(parseRelationship(text), names)).toBe(want))

test.each([
  ['model:m1#editor@user:u1', 'Lena Vogt is editor of Motor claims'],
  ['group:g1#direct_member@user:u1', 'Lena Vogt is a direct member of Fraud squad'],
  ['company:c1#deactivated@user:u1', 'Lena Vogt is deactivated in Harbour'],
])('the deletion of %s does not read as a grant', (text, stored) => {
  const all = new Map([...names, ['company:c1', { name: 'Harbour' }]])
  expect(saying(parseRelationship(text), all)).toBe(stored)
  expect(saying(parseRelationship(text), all, true)).toBe(stored.replace(' is ', ' is no longer '))
})

test('a step is said by names where they are known', () => {
  const step = (objectType: string, objectId: string) => tree([{ kind: 'KIND_UNION', resource: { objectType, objectId }, relation: 'edit' }])
  expect([step('model', 'm1'), step('claim', 'c5')].map((s) => s && spoken(s, names))).toEqual(['edit on Motor claims', 'claim:c5#edit'])
})

test.each([
  ['view', 'Bo cannot view document:pay.'],
  ['can_edit', 'Bo cannot edit document:pay.'],
  ['owner', 'Bo does not have “owner” on document:pay.'],
])('a denial of %s names the subject and the resource', (permission, want) => {
  expect(denial('user:bo', permission, 'document:pay', new Map([['user:bo', { name: 'Bo' }]]))).toBe(want)
})
