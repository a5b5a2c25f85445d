// Hides everything that the document shows, and keeps its state. The rule in shell.css covers
// the whole body, because dialogs, menus and toasts are drawn outside the page.
import { texts } from './texts'

let holders = 0
let title: string = texts.common.product
let focused: Element | null = null

/** setTitle names the window. A title can name a user or a workspace, so it waits while the document is concealed. */
export function setTitle(text: string): void {
  title = text
  if (holders === 0) document.title = text
}

/** conceal hides the document until every caller has called the returned function, once. */
export function conceal(): () => void {
  if (holders === 0) {
    title = document.title
    focused = document.activeElement
    document.title = texts.common.product
    document.documentElement.toggleAttribute('data-concealed', true)
  }
  holders++
  return () => {
    holders--
    if (holders > 0) return
    document.title = title
    document.documentElement.toggleAttribute('data-concealed', false)
    if (focused instanceof HTMLElement) focused.focus({ preventScroll: true })
  }
}
