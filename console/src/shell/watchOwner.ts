// Tabs share one cookie, so the user of a document can change without any request failing.
import { get } from '../api/client'
import { isApiError } from '../api/errors'
import type { GetMeResponseJson } from '../api/gen/pemba/portal/v1/session_pb'
import { claim, hasLeft, hasOwner, reload, sessionChannel } from '../api/owner'
import { conceal } from '../lib/conceal'

/** confirmOwner resolves if the browser's session is that of the document's user, and fails if there is none. */
export async function confirmOwner(): Promise<void> {
  await claim(await get<GetMeResponseJson>('/portal/v1/me', { headers: { 'Pemba-Passive': 'true' } }))
}

/** watchOwner asks whose session the browser has whenever that may have changed. */
export function watchOwner(): void {
  const check = () => {
    // A refusal ends the session by itself, and pages report an outage.
    if (hasOwner()) confirmOwner().catch(() => undefined)
  }
  new BroadcastChannel(sessionChannel).onmessage = check
  window.addEventListener('focus', check)
  document.addEventListener('visibilitychange', () => {
    if (document.visibilityState === 'visible') check()
  })
  watchHistory()
}

/** watchHistory conceals a document in the back/forward cache, which hears nothing there, until its user is confirmed. */
function watchHistory(): void {
  let reveal: (() => void) | undefined
  const restore = async () => {
    try {
      await confirmOwner()
    } catch (e) {
      if (!isApiError(e, 'UNAUTHENTICATED')) {
        reload()
        return
      }
    }
    reveal?.() // after a refusal, the shell conceals the page
    reveal = undefined
  }
  window.addEventListener('pagehide', (e) => {
    if (e.persisted && hasOwner()) reveal ??= conceal()
  })
  window.addEventListener('pageshow', (e) => {
    if (!e.persisted) return
    if (hasLeft()) reload()
    else if (hasOwner()) void restore()
  })
}
