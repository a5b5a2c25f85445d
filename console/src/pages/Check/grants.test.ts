import { expect, test } from 'vitest'
import { parseRelationship } from '../../lib/relationship'
import { grantOf } from './grants'

const adds = (text: string) => ({ operation: 'OPERATION_CREATE' as const, relationship: parseRelationship(text) })
const removes = (text: string) => ({ operation: 'OPERATION_DELETE' as const, relationship: parseRelationship(text) })

test('a remedy that gives a person a role is one of the portal', () => {
  expect(grantOf({ changes: [removes('model:m1#contributor@user:u1'), adds('model:m1#editor@user:u1')] })).toEqual({ type: 'model', id: 'm1', role: 'editor' })
  expect(grantOf({ changes: [adds('company:c#administrator@user:u1')] })).toEqual({ type: 'company', id: 'c', role: 'administrator' })
  expect(grantOf({ changes: [adds('group:g1#direct_member@user:u1')] })).toEqual({ type: 'group', id: 'g1', role: 'direct_member' })
})

test.each(['group:g1#direct_member@group:g2#member', 'model:m1#editor@group:g1#member', 'model:m1#subscription@subscription:s1'])('%s is not', (text) => {
  expect(grantOf({ changes: [adds(text)] })).toBeUndefined()
})
