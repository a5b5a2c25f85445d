import { useEffect, useRef, useState } from 'react'
import { announce, saved } from '../../components/Announcer'
import type { Item } from '../../lib/items'
import { runAll, type Progress } from './bulk'

const closed = 'closed'

/** useRun runs a dialog's bulk action. Closing the dialog stops it, and a toast then has the summary that the dialog cannot show. */
export function useRun(summarize: (end: Progress) => string) {
  const [progress, setProgress] = useState<Progress>()
  const running = useRef<AbortController>(undefined)
  useEffect(() => () => running.current?.abort(closed), [])
  const start = async (items: readonly Item[], size: number, act: (part: Item[]) => Promise<unknown>) => {
    running.current = new AbortController()
    const { signal } = running.current
    const end = await runAll(items, size, act, setProgress, signal)
    const tell = signal.reason === closed ? saved : announce
    tell(summarize(end))
    return end
  }
  return { progress, start, stop: () => running.current?.abort() }
}
