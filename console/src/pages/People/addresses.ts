// Lists of addresses as people type them, or copy them from a mail program or a spreadsheet.
import { wellFormed } from './email'

export type Invitee = { email: string; givenName: string; surname: string }

const address = /[^\s<>()[\]",;:]*@[^\s<>()[\]",;]*/g
const capital = (word: string) => word.toLowerCase().replace(/(?<=^|[-'])\p{L}/gu, (c) => c.toUpperCase())

/** named takes the name from the text beside an address, or else guesses it from the address. */
function named(email: string, beside: string): Invitee {
  const [before = '', after] = beside.replace(/[<>()[\]"“”]/g, ' ').split(',').map((s) => s.trim())
  if (after) return { email, givenName: after, surname: before }
  const [givenName = email, ...rest] = /\p{L}/u.test(before) ? before.split(/\s+/) : email.replace(/[+@].*/, '').split(/[._]/).filter(Boolean).map(capital)
  return { email, givenName, surname: rest.join(' ') }
}

/** entries splits a text at lines, semicolons and commas, but not within "Surname, Given <address>". */
function entries(text: string): string[] {
  return text.split(/[\r\n;]/).flatMap((part) => (/^[^@,.]+,[^@,]+<[^<>,]+>\s*$/.test(part) ? [part] : part.match(/(?:"[^"@]*"|[^,])+/g) ?? []))
}

/** readAddresses returns each person once, and the entries that hold no usable address. */
export function readAddresses(text: string): { people: Invitee[]; unread: string[] } {
  const people = new Map<string, Invitee>()
  const unread: string[] = []
  for (const entry of entries(text.normalize().replace(/[\u00ad\u200b\u200e\u200f\u202a-\u202e\u2060\ufeff]|mailto:/gi, ''))) {
    const found = (entry.match(address) ?? []).map((a) => a.replace(/^['“‘]|['”’.]+$/g, ''))
    const beside = entry.replace(address, ' ')
    // A word with a domain at its end is more likely an address without its @ than a name.
    if (found.length === 0 || !found.every(wellFormed) || (!entry.includes('<') && /\w\.[a-z]{2,}/.test(beside))) {
      if (entry.trim()) unread.push(entry.trim())
      continue
    }
    for (const email of found) {
      if (!people.has(email.toLowerCase())) people.set(email.toLowerCase(), named(email, found.length === 1 ? beside : ''))
    }
  }
  return { people: [...people.values()], unread }
}
