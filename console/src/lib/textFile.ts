import { texts } from './texts'

/** readText decodes a file as its byte order mark says, or else in the given encoding. Unlike File.text, it refuses other bytes. */
export async function readText(file: Blob, encoding = 'utf-8'): Promise<string> {
  const bytes = new Uint8Array(await file.arrayBuffer())
  const name = markedEncoding(bytes) ?? encoding
  const text = new TextDecoder(name).decode(bytes)
  // Decoders replace invalid bytes with U+FFFD. Zeros are what remains of UTF-16 without a mark.
  const faults = [text.indexOf('\0'), isValid(bytes, name) ? -1 : text.indexOf('\ufffd')].filter((at) => at >= 0)
  if (faults.length === 0) return text
  const line = text.slice(0, Math.min(...faults)).split(/\r\n?|\n/).length
  throw new Error(texts.common.notText(line, name.toUpperCase()))
}

function markedEncoding([a, b, c]: Uint8Array): string | undefined {
  if (a === 0xff && b === 0xfe) return 'utf-16le'
  if (a === 0xfe && b === 0xff) return 'utf-16be'
  return a === 0xef && b === 0xbb && c === 0xbf ? 'utf-8' : undefined
}

function isValid(bytes: Uint8Array, encoding: string): boolean {
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes)
    return true
  } catch {
    return false
  }
}
