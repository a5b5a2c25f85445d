import { post } from '../../api/client'
import type { MemberJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { CreateUserResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import type { CreateSubscriptionUserResponseJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { hasChanged, path } from '../../api/portal/lists'
import { everyone, userName } from '../../api/portal/people'
import { memberName } from '../../api/portal/words'
import { savedWith } from '../../components/portal/HandOver'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'
import type { Invitee } from './addresses'
import { isDeactivated } from './targets'

/** Offer is what all who are invited together get. */
export type Offer = { subscription: string; role: string; groups: MemberJson[]; message: string }

/** Invitation is the outcome for one person. It has a link and a failure if only a group was refused. */
export type Invitation = { email: string; name: string; user?: string; state?: 'invited' | 'known' | 'extended'; link?: string; failure?: string }

const why = (e: unknown) => sentence((e instanceof Error ? e.message : String(e)).replace(/^\w+: /, ''))

/** create includes them in the same transaction, so that nobody is invited for whom there is no licence. */
async function create(who: Invitee, { subscription, role, message }: Offer): Promise<CreateSubscriptionUserResponseJson> {
  if (subscription) return post(path('subscriptions', subscription) + '/users:create', { ...who, role, message })
  const { user, link } = await post<CreateUserResponseJson>(path('users'), { ...who, message })
  return { userId: user?.id, link }
}

/** invite can be repeated: people who are registered already keep their link or password, and get what they lack. */
export async function invite(who: Invitee, offer: Offer, stop: AbortSignal): Promise<Invitation> {
  const result: Invitation = { email: who.email, name: userName(who) }
  const report = (written: WrittenJson) => {
    if (result.state === 'known' && hasChanged(written)) result.state = 'extended'
    if (written.effects?.some((e) => e.restorable)) savedWith(`${result.name}: ${texts.invite.states.extended}`, written)
  }
  try {
    const known = (await everyone({ search: who.email }, stop)).find((u) => u.email?.toLowerCase() === who.email.toLowerCase())
    if (known && isDeactivated(known)) return { ...result, name: userName(known), failure: texts.invite.deactivated }
    const { userId: user, link } = known ? { userId: known.id, link: '' } : await create(who, offer)
    result.user = user
    result.state = known ? 'known' : 'invited'
    if (link) result.link = link
    if (known) result.name = userName(known)
    if (known && offer.subscription) report(await post(path('subscriptions', offer.subscription, 'users'), { members: [{ user }], role: offer.role, message: offer.message }))
    for (const group of offer.groups) {
      await post<WrittenJson>(path('groups', group.group ?? '', 'members'), { add: [{ user }] })
        .then(report)
        .catch((e) => { result.failure = `${result.failure ?? ''} ${texts.invite.notInGroup(memberName(group), why(e))}` })
    }
  } catch (e) {
    result.failure = stop.aborted ? texts.invite.stopped : why(e)
  }
  return result
}
