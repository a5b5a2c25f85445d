// Moving through a picture with the arrow keys.
import { useState, type KeyboardEvent } from 'react'

export type Placed = { id: string; position: { x: number; y: number } }
export const arrows = ['ArrowUp', 'ArrowDown', 'ArrowLeft', 'ArrowRight'] as const

/** nearest is the node that one comes to first in a direction; undefined: there is none. */
export function nearest(nodes: readonly Placed[], from: string, to: (typeof arrows)[number]): string | undefined {
  const here = nodes.find((n) => n.id === from)?.position
  if (!here) return undefined
  const sideways = to === 'ArrowLeft' || to === 'ArrowRight'
  const sign = to === 'ArrowRight' || to === 'ArrowDown' ? 1 : -1
  const ahead = nodes.flatMap((n) => {
    const along = sign * (sideways ? n.position.x - here.x : n.position.y - here.y)
    const aside = Math.abs(sideways ? n.position.y - here.y : n.position.x - here.x)
    return along > 1 ? [{ id: n.id, cost: along + 3 * aside }] : []
  })
  return ahead.sort((a, b) => a.cost - b.cost)[0]?.id
}

/** useArrows makes sibling buttons one tab stop with arrow keys between them. It returns the properties for the button of a node. */
export function useArrows(nodes: readonly Placed[]) {
  const [last, setLast] = useState('')
  const stop = nodes.some((n) => n.id === last) ? last : nodes[0]?.id
  return (id: string) => ({
    'data-node': id,
    tabIndex: id === stop ? 0 : -1,
    onFocus: () => setLast(id),
    onKeyDown: (e: KeyboardEvent<HTMLElement>) => {
      const arrow = arrows.find((a) => a === e.key)
      if (!arrow || e.altKey || e.metaKey) return // those go back and forward in the browser
      e.preventDefault()
      buttonOf(e.currentTarget.parentElement, nearest(nodes, id, arrow))?.focus()
    },
  })
}

/** buttonOf finds the button that useArrows has given an id. */
export const buttonOf = (within: Element | null, id: string | undefined): HTMLElement | undefined =>
  [...(within?.querySelectorAll<HTMLElement>('[data-node]') ?? [])].find((b) => b.dataset['node'] === id)
