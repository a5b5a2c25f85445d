// Encoded ids (=_…), as in internal/protocol/objectid. The console shows and accepts their text,
// but its state, URLs, commands and files of relationships hold the ids.

const validId = /^[\w/|=+-]+$/

/**
 * Text that would be misread: syntax of relationships, filters or lists, an abbreviation,
 * or characters that cannot be seen. Such an id is shown and typed in its encoded form.
 */
const ambiguous = /^=_|[#[\]*…\p{C}\p{DI}]|%$|[@, ][\w/]+:|^ | $| {2}|[^\S ]/u

/** encodeId returns the id for typed text. A valid id and ambiguous text are unchanged. */
export function encodeId(text: string): string {
  if (text === '' || validId.test(text) || ambiguous.test(text)) return text
  const escape = (byte: number) => '=' + byte.toString(16).padStart(2, '0')
  const encoder = new TextEncoder()
  return '=_' + text.replace(/[^\w/|+-]/gu, (c) => Array.from(encoder.encode(c), escape).join(''))
}

/** decodeId returns the text of an id if typing that text gives the same id, and otherwise the id. */
export function decodeId(id: string): string {
  if (!id.startsWith('=_')) return id
  try {
    const text = decodeURIComponent(id.slice(2).replaceAll('=', '%'))
    return encodeId(text) === id ? text : id
  } catch {
    return id // not UTF-8
  }
}

/** encodeObject is how every field reads TYPE:ID or TYPE:ID#RELATION: without the spaces around it, and with the id encoded. */
export function encodeObject(text: string): string {
  const [, type, id = '', relation = ''] = /^([\w/]+):([^#]+)(#.*)?$/.exec(text.trim()) ?? []
  const encoded = encodeId(id)
  return encoded === id ? text.trim() : `${type}:${encoded}${relation}`
}

/** decodeObjects decodes the ids of all objects in a text. */
export const decodeObjects = (text: string): string => text.replace(/(?<=:)=_[\w/|=+-]+/g, decodeId)
