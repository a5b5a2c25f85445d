/** scrollTabs keeps the selected tab of a list in view, and marks the ends beyond which there are more tabs. */
export function scrollTabs(list: HTMLElement | null): (() => void) | undefined {
  if (!list) return undefined
  const markEnds = () => {
    list.toggleAttribute('data-more-before', list.scrollLeft > 1)
    list.toggleAttribute('data-more-after', list.scrollLeft + list.clientWidth < list.scrollWidth - 1)
  }
  const reveal = () => {
    const tab = list.querySelector<HTMLElement>('[aria-selected=true]')
    // scrollIntoView would also scroll the page.
    if (tab) list.scrollLeft = tab.offsetLeft - (list.clientWidth - tab.offsetWidth) / 2
    markEnds()
  }
  const selection = new MutationObserver(reveal)
  selection.observe(list, { subtree: true, attributeFilter: ['aria-selected'] })
  const size = new ResizeObserver(reveal)
  // The tabs change their width when the font arrives.
  for (const element of [list, ...list.children]) size.observe(element)
  list.addEventListener('scroll', markEnds)
  return () => {
    selection.disconnect()
    size.disconnect()
    list.removeEventListener('scroll', markEnds)
  }
}
