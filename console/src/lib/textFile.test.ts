import { expect, test } from 'vitest'
import { readText } from './textFile'

const file = (bytes: string) => new Blob([Uint8Array.from(bytes, (c) => c.charCodeAt(0))])

test('a byte order mark counts before the chosen encoding', async () => {
  expect(await readText(file('S\xf8ren'), 'windows-1252')).toBe('Søren')
  expect(await readText(file('\xef\xbb\xbfS\xc3\xb8'), 'windows-1252')).toBe('Sø')
  expect(await readText(file('\xff\xfeS\0\xf8\0'))).toBe('Sø')
})

test('other bytes are refused with their line', async () => {
  await expect(readText(file('a\r\nS\xf8ren'))).rejects.toThrow('Line 2 is not UTF-8 text')
  await expect(readText(file('a\0b\0'))).rejects.toThrow('Line 1 is not UTF-8 text')
})

test('a code page spoils no letters', async () => {
  await expect(readText(file('S\xc3\xb8ren'), 'windows-1252')).rejects.toThrow('The file is UTF-8')
  expect(await readText(file('Soren'), 'windows-1252')).toBe('Soren')
  expect(await readText(file('S\xf8ren,/?id=1'), 'windows-1252')).toBe('Søren,/?id=1')
})
