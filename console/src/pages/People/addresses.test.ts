import { expect, test } from 'vitest'
import { readAddresses } from './addresses'

test.each([
  'ada.min@a.example, ben.holm@a.example',
  'ada.min@a.example ben.holm@a.example.',
  '\ufeffada.min@a.example\u200b\r\n\r\nmailto:ben.holm@a.example;ADA.MIN@a.example',
  'Min, Ada <ada.min@a.example>; Holm, Ben <ben.holm@a.example>;',
  '"Min, Ada" <ada.min@a.example>, Ben Holm <ben.holm@a.example>',
  'Ada\tMin\tada.min@a.example\nben.holm@a.example (Ben Holm)',
  '- ada.min@a.example\n2. \'ben.holm@a.example\'',
])('%j', (text) => {
  expect(readAddresses(text)).toEqual({
    people: [{ email: 'ada.min@a.example', givenName: 'Ada', surname: 'Min' }, { email: 'ben.holm@a.example', givenName: 'Ben', surname: 'Holm' }],
    unread: [],
  })
})

test('a name that is given counts', () => {
  expect(readAddresses('Jörg von Müller <jm@a.example>').people).toEqual([{ email: 'jm@a.example', givenName: 'Jörg', surname: 'von Müller' }])
})

test.each(['ben', 'ben@', 'ben@a', 'a@b@a.example', 'ben.a.example cai@a.example'])('%j is not dropped silently', (wrong) => {
  expect(readAddresses(`${wrong}, ada@a.example`).unread).toEqual([wrong])
})
