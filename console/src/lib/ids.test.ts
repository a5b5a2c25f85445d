import { expect, test } from 'vitest'
import { encodeId as reference } from '../../../client/typescript/client.js'
import { abbreviate } from './abbreviate'
import { parseFilter } from './filter'
import { decodeId, decodeObjects, encodeId, encodeObject } from './ids'

const ordinary = ['ana', 'fay@example.com', 'acme/Q3 plan (50%).pdf', 'urn:a:b', 'a=b.c', 'Zoë', '😀']
const ambiguous = ['*', '=_x', 'a#member', 'a ', ' a', 'a\u200b', 'a\u202eb', 'a\nb', 'a%', 'a, user:bo', 'a[x]']

test.each(ordinary)('%s is encoded as in the client', (text) => {
  const id = reference(text)
  expect(encodeObject(`group:${text}#member`)).toBe(`group:${id}#member`)
  expect(decodeObjects(`doc:${id}#owner@user:${id}.`)).toBe(`doc:${text}#owner@user:${text}.`)
  expect(encodeId(id)).toBe(id)
  expect(parseFilter(`doc:${text}#owner@user:${text}`)).toMatchObject({ id, subjectId: id })
})

test.each([...ambiguous.map(reference), '=_', '=_ana', '=_a=2Eb', '=_=ff'])('%s stays encoded', (id) => {
  expect(decodeId(id)).toBe(id)
})

test('a filter encodes a prefix, and nothing in a store', () => {
  expect(parseFilter('doc:q3.%').id).toBe('=_q3=2e%')
  expect(parseFilter('@user:fay@example.com', 'store').subjectId).toBe('fay@example.com')
})

test('a sentence shows the text, and keeps the id to copy', () => {
  expect(abbreviate('of doc:=_a=2eb.', decodeObjects)[1]).toEqual({ text: 'doc:=_a=2eb', short: 'doc:a.b' })
})
