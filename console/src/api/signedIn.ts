// Whether another tab has signed the browser in.
import { useEffect, useEffectEvent, useState } from 'react'
import { probe } from './client'
import type { GetMeResponseJson } from './gen/pemba/portal/v1/session_pb'
import { understand, type Me } from './me'

/** sessionOwner returns whose session the browser has. A caller that needs no sign-in has no expiry, and no session. */
export async function sessionOwner(): Promise<Me | undefined> {
  const me = await probe<GetMeResponseJson>('/portal/v1/me')
  return me?.expiresAt ? understand(me) : undefined
}

/** satisfiesService tells whether the browser's session suffices for the service's request that a path resumes. */
export async function satisfiesService(resume: string): Promise<boolean> {
  const answer = await probe<{ ready?: boolean }>(resume.replace('/oidc/continue?', '/oidc/continue/ready?'))
  return answer?.ready ?? false
}

/**
 * useSignedIn asks suffices at once and whenever the tab is shown again, and calls proceed if it
 * agrees. It returns whether the first attempt is over.
 */
export function useSignedIn(suffices: () => Promise<boolean>, proceed: (shownAgain: boolean) => Promise<unknown>): boolean {
  const [asked, setAsked] = useState(false)
  const ask = useEffectEvent(suffices)
  const onSignedIn = useEffectEvent(proceed)
  useEffect(() => {
    let mounted = true
    let busy = false // showing a tab causes both events
    const attempt = async (shownAgain: boolean) => {
      if (busy) return
      busy = true
      try {
        if ((await ask()) && mounted) await onSignedIn(shownAgain)
      } catch {
        // The form stays, and reports its own errors.
      }
      busy = false
      if (mounted) setAsked(true)
    }
    const onShown = () => {
      if (document.visibilityState === 'visible') void attempt(true)
    }
    void attempt(false)
    document.addEventListener('visibilitychange', onShown)
    window.addEventListener('focus', onShown) // a window beside another stays visible
    return () => {
      mounted = false
      document.removeEventListener('visibilitychange', onShown)
      window.removeEventListener('focus', onShown)
    }
  }, [])
  return asked
}
