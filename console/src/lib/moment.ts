// Points in history, in the forms that the command line's --at accepts.
import type { ResolveRevisionRequestJson } from '../api/gen/pemba/v1/revision_service_pb'
import { instant } from './format'
import { TextFault } from './relationship'

const lastRevision = 2n ** 64n - 1n
const duration = /^(?:(\d{1,4})d)?(?:(\d{1,5})h)?(?:(\d{1,7})m)?(?:(\d{1,9})s)?$/
const timestamp = /^(\d{4}-\d\d-\d\d)(?:(T(?:[01]\d|2[0-3]):\d\d)(:\d\d(?:\.\d{1,9})?)?(Z|[+-]\d\d:\d\d))?$/

/** parseMoment reads a revision number, a time with its zone, a date (00:00 UTC) or a duration before now. */
export function parseMoment(text: string): Pick<ResolveRevisionRequestJson, 'revision' | 'time' | 'ago'> {
  const revision = /^\d{1,3}(,\d{3})+$/.test(text) ? text.replaceAll(',', '') : text
  if (/^[1-9]\d{0,19}$/.test(revision) && BigInt(revision) <= lastRevision) return { revision }
  const parts = duration.exec(text)
  const seconds = [86400, 3600, 60, 1].reduce((sum, unit, i) => sum + unit * Number(parts?.[i + 1] ?? 0), 0)
  if (seconds > 0) return { ago: `${seconds}s` }
  const [, day, minute = 'T00:00', second = ':00', zone = 'Z'] = timestamp.exec(text) ?? []
  const time = `${day}${minute}${second}${zone}`
  // Date would turn February 30 into a day in March.
  if (day && !Number.isNaN(Date.parse(time)) && new Date(day).toISOString().startsWith(day)) return { time }
  throw new TextFault(`“${text}” is not a revision or a time, such as 12, 20m or 2026-03-01T14:30:00Z`)
}

/** localTime formats a timestamp for a datetime-local input, with seconds; it is empty for any other text. */
export function localTime(text = ''): string {
  const d = new Date(text)
  if (!timestamp.test(text) || Number.isNaN(d.getTime())) return ''
  return new Date(d.getTime() - d.getTimezoneOffset() * 60_000).toISOString().slice(0, 19)
}

/** fromDisplayed converts a time that was copied from a page to UTC. Any other text is unchanged. */
export function fromDisplayed(text: string): string {
  const spaced = (s: string) => s.replace(/\s+/g, ' ')
  const time = fromLocalTime(spaced(text))
  return time && spaced(instant(new Date(time))) === spaced(text) ? time : text
}

/** fromLocalTime is the inverse of localTime. */
export function fromLocalTime(local: string): string {
  const d = new Date(local)
  return Number.isNaN(d.getTime()) ? '' : d.toISOString().replace('.000Z', 'Z')
}
