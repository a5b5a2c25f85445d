import type { AuthorshipJson } from '../api/gen/pemba/v1/explain_service_pb'
import { PortalNames, useNames } from '../api/portal/names'
import { isObject } from '../lib/relationship'
import { texts } from '../lib/texts'
import { Instant } from './When'

const t = texts.common

const By = ({ actor }: { actor: string }) => ` ${t.by(useNames(isObject(actor) ? [actor] : []).get(actor)?.name ?? actor)}`

/** Written says who wrote something, and when. Authors are the portal's people, even in a store. */
export function Written({ of: { actor = '', time, revision }, verb = t.written }: { of: AuthorshipJson; verb?: string }) {
  return <>{verb}{actor && <PortalNames value><By actor={actor} /></PortalNames>} {time && <Instant at={time} />}{revision && `, ${t.revision(revision)}`}</>
}
