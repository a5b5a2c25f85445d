import { expect, test } from 'vitest'
import { instant } from './format'
import { fromDisplayed, fromLocalTime, localTime, parseMoment } from './moment'

test('revisions, durations and times', () => {
  expect(['12', '20m', '1d2h', '2026-03-01', '2026-03-01T14:30+02:00', '2026-03-01T14:30:01.123456Z'].map(parseMoment)).toEqual([
    { revision: '12' }, { ago: '1200s' }, { ago: '93600s' }, { time: '2026-03-01T00:00:00Z' }, { time: '2026-03-01T14:30:00+02:00' }, { time: '2026-03-01T14:30:01.123456Z' },
  ])
})

test('displayed revisions and times are accepted', () => {
  const time = '2026-03-01T14:30:05Z'
  expect(parseMoment('1,687')).toEqual({ revision: '1687' })
  expect([instant(new Date(time)), '12'].map(fromDisplayed)).toEqual([time, '12'])
})

test.each(['', '1,68', '0m', '-20m', '2w', 'yesterday', '2026-02-30', '2026-13-01', '2026-03-01T14:30', '2026-03-01T24:00Z'])('%j is refused', (text) => {
  expect(() => parseMoment(text)).toThrow('is not a revision or a time')
})

test('the date picker round-trips times and ignores revisions', () => {
  expect(fromLocalTime(localTime('2026-03-01T14:30:05Z'))).toBe('2026-03-01T14:30:05Z')
  expect([localTime('12'), localTime('20m'), fromLocalTime('')]).toEqual(['', '', ''])
})
