import { useEffect, useRef } from 'react'
import { handOver } from '../../components/portal/HandOver'
import type { Invitation } from './invite'

const show = (i: Invitation) => handOver(i.link, i.name, i.user)

/** useLinks moves a dialog's one-time links to the notices if the dialog goes, as with Back, before forget is called. */
export function useLinks() {
  const kept = useRef<Invitation[]>([])
  const gone = useRef(false)
  useEffect(() => {
    const all = kept.current
    gone.current = false
    return () => {
      gone.current = true
      all.splice(0).forEach(show)
    }
  }, [])
  const keep = (invitation: Invitation) => {
    if (gone.current) show(invitation)
    else kept.current.push(invitation)
  }
  return { keep, forget: () => kept.current.splice(0) }
}
