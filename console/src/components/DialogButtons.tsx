import { useEffect, useRef, type MouseEvent, type ReactNode } from 'react'
import { Group } from '@mantine/core'

/** DialogButtons stay in view while a dialog scrolls. They must be the last child of the element that holds its content. */
export function DialogButtons({ children }: { children: ReactNode }) {
  const watching = useRef<MutationObserver>(undefined)
  useEffect(() => () => watching.current?.disconnect(), [])
  const bar = useRef<HTMLDivElement>(null)
  // Whatever is scrolled into view must end above the buttons, also if a summary makes them taller.
  useEffect(() => {
    const buttons = bar.current
    const dialog = buttons?.closest<HTMLElement>('[role=dialog]')
    if (!buttons || !dialog) return
    const observer = new ResizeObserver(() => dialog.style.setProperty('--app-buttons-height', `${buttons.offsetHeight}px`))
    observer.observe(buttons)
    return () => observer.disconnect()
  }, [])
  const onPress = (e: MouseEvent) => {
    const dialog = e.currentTarget.closest('[role=dialog]')
    watching.current?.disconnect()
    if (dialog) watching.current = revealError(dialog)
  }
  return (
    <Group ref={bar} justify="flex-end" className="app-dialog-buttons" onClickCapture={onPress}>
      {children}
    </Group>
  )
}

/** revealError scrolls to the next error, which can appear far from the button that caused it. */
function revealError(dialog: Element): MutationObserver {
  const earlier = new Set(dialog.querySelectorAll('[role=alert]'))
  const observer = new MutationObserver(() => {
    const error = [...dialog.querySelectorAll('[role=alert], [aria-invalid=true]')].find((e) => !earlier.has(e))
    if (!error) return
    error.scrollIntoView({ block: 'nearest' })
    observer.disconnect()
  })
  observer.observe(dialog, { subtree: true, childList: true, attributeFilter: ['aria-invalid'] })
  return observer
}
