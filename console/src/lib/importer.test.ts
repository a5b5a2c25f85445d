import { expect, test } from 'vitest'
import { imported, readLines } from './importer'

test('comments and empty lines are skipped, faults are told by line', () => {
  const { lines, faults } = readLines('// one\nmodel:a#editor@user:x\r\n\n# two\nmodel:b\n')
  expect(lines.map((l) => [l.number, l.text])).toEqual([[2, 'model:a#editor@user:x']])
  expect(faults).toHaveLength(1)
  expect(faults[0]?.item).toBe('5: model:b')
})

test('refusals name their items', () => {
  const got = imported(['a', 'b', 'c'], { written: '1', refused: [{ reason: 'x' }, { index: '2', reason: 'y' }] })
  expect(got).toEqual({ done: 1, failed: [{ item: 'a', reason: 'x' }, { item: 'c', reason: 'y' }] })
})

test('a lone carriage return ends a comment', () => {
  expect(readLines('// left\rmodel:a#banned@user:x').lines.map((l) => l.number)).toEqual([2])
})
