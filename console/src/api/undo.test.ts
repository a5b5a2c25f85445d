import { expect, test } from 'vitest'
import { selectionOf } from './undo'

test('ranges never include a revision that was not selected', () => {
  expect(selectionOf(['12', '9', '10', '10']).revisions).toEqual([{ first: '9', last: '10' }, { first: '12', last: '12' }])
})
