import { texts } from './texts'

/** readText decodes a file as its byte order mark says, or else in the given encoding. Unlike File.text, it refuses other bytes. */
export async function readText(file: Blob, encoding = 'utf-8'): Promise<string> {
  const bytes = new Uint8Array(await file.arrayBuffer())
  const name = markedEncoding(bytes) ?? encoding
  if (name !== 'utf-8' && bytes.some((b) => b > 0x7f) && isValid(bytes, 'utf-8')) throw new Error(texts.common.isUtf8)
  const text = new TextDecoder(name).decode(bytes)
  // Decoders replace invalid bytes with U+FFFD. Zeros are what remains of UTF-16 without a mark.
  const faults = [text.indexOf('\0'), isValid(bytes, name) ? -1 : text.indexOf('\ufffd')].filter((at) => at >= 0)
  const lineAt = (at: number) => text.slice(0, at).split(/\r\n?|\n/).length
  if (faults.length > 0) throw new Error(texts.common.notText(lineAt(Math.min(...faults)), name.toUpperCase()))
  return text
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
