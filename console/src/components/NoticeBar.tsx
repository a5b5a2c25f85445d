import { use, useEffect, useRef, type ReactNode } from 'react'
import { Portal } from '@mantine/core'
import { Visits } from './Page'

const id = 'notices'

/** reserveSpace tells the style sheet how much longer the page must be for all of it to scroll clear of the bar. */
function reserveSpace(bar: HTMLDivElement): () => void {
  const { style } = document.documentElement
  let reserved = 0
  const measure = () => {
    // A page that is scrolled to its end would move if it became shorter, and so would a table that fills the window if it became taller.
    const scrolled = window.scrollY > 0 || !!document.querySelector('.app-page-fill .dt-scroll')?.scrollTop
    reserved = Math.max(bar.offsetHeight, scrolled ? reserved : 0)
    style.setProperty('--app-notices-height', `${bar.offsetHeight}px`)
    style.setProperty('--app-notices-space', `${reserved}px`)
  }
  let frame = 0
  const observer = new ResizeObserver(() => {
    // In the next frame, because the new length can add a scrollbar, which resizes the bar again.
    frame = requestAnimationFrame(measure)
  })
  observer.observe(bar)
  return () => {
    observer.disconnect()
    cancelAnimationFrame(frame)
    style.removeProperty('--app-notices-height')
    style.removeProperty('--app-notices-space')
  }
}

/** NoticeBar holds notices at the bottom of the window. Above the page they would move it, and floating they would hide its last controls. */
export function NoticeBar({ children }: { children: ReactNode }) {
  const bar = useRef<HTMLDivElement>(null)
  const visits = use(Visits)
  useEffect(() => (bar.current ? reserveSpace(bar.current) : undefined), [visits])
  return (
    <div id={id} ref={bar} className="app-notices">
      {children}
    </div>
  )
}

/** revealNotice scrolls the bar to its newest notice, which is the first. */
export function revealNotice(): void {
  const bar = document.getElementById(id)
  if (bar) bar.scrollTop = 0
}

/** InNoticeBar shows a page's own result, or its selection, in the bar. */
export function InNoticeBar({ children }: { children: ReactNode }) {
  useEffect(revealNotice, [])
  return (
    <Portal target={`#${id}`}>
      <div className="app-page-notice">{children}</div>
    </Portal>
  )
}
