import type { AuthorshipJson } from '../api/gen/pemba/v1/explain_service_pb'
import { PortalNames, useNames } from '../api/portal/names'
import { isObject } from '../lib/relationship'
import { texts } from '../lib/texts'
import { Claim } from './Claim'
import { Instant } from './When'

const t = texts.common

const By = ({ actor }: { actor: string }) => ` ${t.by(useNames(isObject(actor) ? [actor] : []).get(actor)?.name ?? actor)}`

/** Written says who wrote something, and when. Authors are the portal's people, even in a store. */
export function Written({ of: { actor = '', time, revision, restored, onBehalfOf, reason }, verb = t.written }: { of: AuthorshipJson; verb?: string }) {
  // The time of a restored tuple is that of its original write. That of a restore's revision is not.
  if (restored) return <>{time && <>{verb} <Instant at={time} />, </>}{t.restored}</>
  if (actor.startsWith(t.restored)) return <>{actor} {time && <Instant at={time} />}</>
  if (actor === t.olderThanHistory && !time) return <>{actor}</>
  const by = actor && <PortalNames value><By actor={actor} /></PortalNames>
  return <>{verb}{by}<Claim of={{ onBehalfOf, reason }} />{actor && ','} {time && <Instant at={time} />}{revision && `, ${t.revision(revision)}`}</>
}

/** WrittenBefore stands for a write that has left the history. */
export const WrittenBefore = ({ start }: { start: string }) => <>{t.olderThanHistory}, {t.historyBegins} <Instant at={start} /></>
