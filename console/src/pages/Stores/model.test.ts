import { expect, test } from 'vitest'
import type { Model } from '../../api/stores'
import { conditionsFor, suggestions, writtenAt } from './model'

const model: Model = {
  id: '',
  type_definitions: [
    { type: 'user', relations: {}, metadata: null },
    { type: 'team', relations: { member: {} }, metadata: { relations: { member: { directly_related_user_types: [{ type: 'user', condition: '' }] } } } },
    { type: 'page', relations: { owner: {}, edit: {} }, metadata: { relations: { owner: { directly_related_user_types: [{ type: 'user', condition: 'office' }, { type: 'team', relation: 'member', condition: '' }] } } } },
  ],
}

test('suggestions follow the other fields', () => {
  expect(suggestions(model, 'relation', {}, false)).toEqual(['edit', 'member', 'owner'])
  expect(suggestions(model, 'relation', { object: 'page:1' }, true)).toEqual(['owner'])
  expect(suggestions(model, 'userType', {}, false)).toEqual(['team#member', 'user'])
  expect(conditionsFor(model, { user: 'user:jo', relation: 'owner', object: 'page:1' })).toEqual(['office'])
  expect(conditionsFor(model, { user: 'team:a#member', relation: 'owner', object: 'page:1' })).toEqual([])
})

test('the id of a model has its time', () => {
  expect(writtenAt('01ARZ3NDEKTSV4RRFFQ69G5FAV').toISOString()).toBe('2016-07-30T23:54:10.259Z')
})
