import { expect, test } from 'vitest'
import { ceiling, trace } from './scale'

test.each([[0, 2], [0.031, 0.04], [1, 1], [81, 100], [100, 100], [1001, 2000]])('an axis for %d ends at %d', (most, top) => {
  expect(ceiling(most)).toBeCloseTo(top)
})

test('no line is drawn across a time without a value', () => {
  expect(trace([{ x: 0, y: 1 }, { x: 1, y: 2 }, undefined, { x: 3, y: 4 }])).toBe('M0.0 1.0h0.1L1.0 2.0M3.0 4.0h0.1')
})
