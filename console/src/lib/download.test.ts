import { expect, test } from 'vitest'
import { csv } from './download'

test('a cell is never a formula of a spreadsheet', () => {
  expect(csv([['=1+1', '+49', '-x', '@a', 'plain']])).toBe("'=1+1,'+49,'-x,'@a,plain\r\n")
})

test('nor is a part of it, where a spreadsheet splits at semicolons', () => {
  expect(csv([['user:a;=1+1', 'user:jo@example.com']])).toBe("user:a;'=1+1,user:jo@example.com\r\n")
})

test('full-width signs count, and a text that looks guarded gets another apostrophe', () => {
  expect(csv([['＝1', "'=1", '\t-1', "'a", '\tb']])).toBe("'＝1,''=1,'\t-1,'a,\tb\r\n")
})

test('quotes, commas and line ends stay inside their cell', () => {
  expect(csv([['a"b', 'c,d', 'e\nf']])).toBe('"a""b","c,d","e\nf"\r\n')
})
