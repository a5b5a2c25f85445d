/** Piece is a part of a text. An object with a long or encoded id also has a short form. */
export type Piece = { text: string; short?: string }

const object = /([\w/-]+:(?:[\w/|=+.-]{19,}[\w/|=+-]|=_[\w/|=+-]+))/

/** abbreviate splits a text at the objects with long ids. An id without digits is probably words, and may be longer. */
export function abbreviate(text: string, decode: (object: string) => string = String): Piece[] {
  return text.split(object).map((part, i) => {
    const decoded = decode(part)
    if (decoded !== part) return { text: part, short: decoded }
    const start = part.indexOf(':') + 1
    const id = part.slice(start)
    const long = i % 2 === 1 && id.length >= 20 && (id.length > 40 || /\d/.test(id))
    return long ? { text: part, short: `${part.slice(0, start + 6)}…${id.slice(-4)}` } : { text: part }
  })
}
