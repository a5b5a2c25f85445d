/** focusList gives the focus to the page's table, or else to its heading. It is for when the focused control disappears. */
export function focusList(): void {
  const target = document.querySelector<HTMLElement>('main .dt-scroll') ?? document.querySelector<HTMLElement>('main h1')
  target?.focus({ preventScroll: true })
}
