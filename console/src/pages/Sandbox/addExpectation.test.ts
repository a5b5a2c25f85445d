import { expect, test } from 'vitest'
import { addExpectation } from './addExpectation'

test.each([
  ['', 'assertFalse:\n  - a#b@c\n'],
  ['assertTrue:\n  - x\n', 'assertTrue:\n  - x\nassertFalse:\n  - a#b@c\n'],
  ['  assertTrue:\n  - x', '  assertTrue:\n  - x\n  assertFalse:\n    - a#b@c\n'],
  ['assertFalse: # denied\n# first\n- x\n', 'assertFalse: # denied\n- a#b@c\n# first\n- x\n'],
  ['assertFalse:\nassertTrue:\n    - x\n', 'assertFalse:\n  - a#b@c\nassertTrue:\n    - x\n'],
  ['# assertFalse: []\n', '# assertFalse: []\nassertFalse:\n  - a#b@c\n'],
  ['assertFalse: []\n', "assertFalse: ['a#b@c']\n"],
  ['{"assertFalse": ["x"]}', `{"assertFalse": ['a#b@c', "x"]}`],
  ['assertFalse: null\nassertTrue: null\n', 'assertFalse:\n  - a#b@c\nassertTrue: null\n'],
  ['assertFalse: ~ # none\n', 'assertFalse: # none\n  - a#b@c\n'],
  ['{"assertFalse":null}', `{"assertFalse": ['a#b@c']}`],
  ['{}\n', 'assertFalse:\n  - a#b@c\n'],
])('adds an item to %j', (before, after) => {
  expect(addExpectation(before, 'assertFalse', '- a#b@c')).toBe(after)
})
