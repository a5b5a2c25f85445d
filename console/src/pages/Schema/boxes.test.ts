import { expect, test } from 'vitest'
import type { SymbolJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { arrange } from './boxes'

/** A hundred types that all refer to user, and each to the one before it. */
const inside = (i: number) => ({ from: 10 * i + 5 })
const types: SymbolJson[] = Array.from({ length: 100 }, (_, i) => ({ name: `t${i}`, range: { from: 10 * i, to: 10 * i + 9 }, used: [inside(i + 1)] }))
const symbols = [...types, { name: 'user', used: types.map((_, i) => inside(i)) }]

test('the overview leaves out arrows to what everything refers to, and names it', () => {
  const { boxes, arrows, hubs } = arrange(symbols, false, undefined)
  expect([boxes.length, arrows.length, hubs]).toEqual([101, 99, ['user']])
})

test('one type is drawn with all of its arrows and no others', () => {
  const { boxes, arrows } = arrange(symbols, true, types[7])
  const name = (id: string) => boxes.find((b) => b.id === id)?.head.name
  expect(arrows.map((a) => `${name(a.from)} ${name(a.to)}`)).toEqual(['t7 t6', 't8 t7', 't7 user'])
})

test('arrows that pass outside the boxes stay on the sheet', () => {
  const usedBy = [[1, 2, 3, 4], [2], [3], [], []]
  const dense = usedBy.map((users, i) => ({ ...types[i], used: users.map(inside) }))
  const { arrows, width, height } = arrange(dense, false, undefined)
  expect(arrows.flatMap((a) => a.points).filter((p) => p.x < 0 || p.y < 0 || p.x > width || p.y > height)).toEqual([])
})
