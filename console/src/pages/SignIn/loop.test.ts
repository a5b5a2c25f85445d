// @vitest-environment jsdom
import { expect, test } from 'vitest'
import { mayContinue } from './loop'

test('a tab that keeps coming back stops, until its target changes or time passes', () => {
  expect([0, 1000, 2000, 3000].map((now) => mayContinue('/console/', now))).toEqual([true, true, true, false])
  expect(mayContinue('/console/', 60_000)).toBe(true)
  expect([1, 2, 3, 4].map((n) => mayContinue(`/console/${n}`, 60_000))).toEqual([true, true, true, true])
})
