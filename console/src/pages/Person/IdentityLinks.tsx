import type { UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { When } from '../../components/When'
import { texts } from '../../lib/texts'

const t = texts.signIn.link

/** IdentityLinks says to which identity providers a user is linked, and since when. */
export function IdentityLinks({ of: u }: { of: UserJson }) {
  return u.identityLinks?.map((link) => (
    <div key={link.authenticatorId} className="app-wrap">
      {t.to(link.authenticatorName ?? '')}{' '}
      {link.linkedAt && (
        <>
          {t.since} <When at={link.linkedAt} />
        </>
      )}
    </div>
  ))
}
