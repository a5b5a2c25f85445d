import { expect, test } from 'vitest'
import { confirmed } from './inStore'

test('an answer must name the store that was asked', () => {
  expect(confirmed({ storeId: 'a' }, 'a')).toEqual({ storeId: 'a' })
  expect(confirmed({ storeId: '' }, undefined)).toEqual({ storeId: '' })
  expect(() => confirmed({}, 'a')).toThrow('older version')
})
