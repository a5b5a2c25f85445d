import type { AuthorshipJson } from '../api/gen/pemba/v1/explain_service_pb'
import { useNames } from '../api/portal/names'
import { count } from '../lib/format'
import { isObject } from '../lib/relationship'
import { texts } from '../lib/texts'
import { Instant } from './When'

const t = texts.common

/** Written says who wrote something, and when. */
export function Written({ of: { actor = '', time, revision }, verb = t.written }: { of: AuthorshipJson; verb?: string }) {
  const name = useNames(isObject(actor) ? [actor] : []).get(actor)?.name ?? actor
  return <>{verb}{name && ` ${t.by(name)}`} {time && <Instant at={time} />}{revision && `, ${t.revision(count(revision))}`}</>
}
