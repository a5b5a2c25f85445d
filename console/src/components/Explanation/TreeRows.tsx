import { useLayoutEffect, useMemo, useRef, useState, type KeyboardEvent, type ReactNode } from 'react'
import { Group } from '@mantine/core'
import { defaultRangeExtractor, useVirtualizer } from '@tanstack/react-virtual'
import type { Step } from '../../lib/steps'
import { texts } from '../../lib/texts'
import { Icon } from '../Icon'
import { keyed, rows, type Row } from './rows'

const t = texts.explanation
const inFlow = 200 // rows that the page can have at once
const rowHeight = 32
const indent = 'min(22px, 2%)'

type Props = {
  root: Step
  /** openAtFirst are the ids of the steps that are open when the tree is shown. */
  openAtFirst: () => Set<number>
  onSelect: (s: Step) => void
  /** line is a step in words. */
  line: (s: Step) => ReactNode
}

/** TreeRows are the steps of a tree that are open; of very many only those in view are drawn. */
export function TreeRows({ root, openAtFirst, onSelect, line }: Props) {
  const [open, setOpen] = useState<ReadonlySet<number>>(openAtFirst)
  const [active, setActive] = useState(root.id) // the step that Tab leads to
  const [selected, setSelected] = useState<number>()
  const moved = useRef(false)
  const scroller = useRef<HTMLDivElement>(null)
  const all = useMemo(() => rows(root, open), [root, open])
  const at = Math.max(all.findIndex((r) => r.step.id === active), 0)
  const long = all.length > inFlow
  // eslint-disable-next-line react-hooks/incompatible-library -- nothing here is compiled to keep values
  const virtual = useVirtualizer({
    count: all.length, enabled: long, getScrollElement: () => scroller.current, estimateSize: () => rowHeight, overscan: 10, initialRect: { width: 800, height: 600 },
    // The row that has the focus stays, wherever one scrolls: with it the focus would be lost, and the keys with that.
    rangeExtractor: (r) => [...new Set([...defaultRangeExtractor(r), at])].sort((a, b) => a - b),
  })
  useLayoutEffect(() => {
    if (!moved.current) return
    moved.current = false
    if (long) virtual.scrollToIndex(at)
    scroller.current?.querySelector<HTMLElement>(`[data-index="${at}"]`)?.focus()
  })
  const toggle = (s: Step) => {
    const next = new Set(open)
    if (!next.delete(s.id)) next.add(s.id)
    setOpen(next)
  }
  const select = (s: Step) => {
    setSelected(s.id)
    onSelect(s)
  }
  const onKeyDown = (e: KeyboardEvent) => {
    const step = all[at]?.step
    const to = e.ctrlKey || e.metaKey || e.altKey ? undefined : keyed(all, at, open, e.key)
    if (!step || to === undefined) return
    if (to === 'toggle') toggle(step)
    else if (to === 'select') select(step)
    else {
      moved.current = true
      setActive(all[to]?.step.id ?? active)
    }
    e.preventDefault()
  }
  const draw = (index: number, start?: number) => {
    const row = all[index]
    return row && (
      <TreeRow key={row.step.id} row={row} index={index} open={open.has(row.step.id)} active={index === at} selected={row.step.id === selected}
        place={start === undefined ? undefined : { start, measure: virtual.measureElement }} onFocus={() => setActive(row.step.id)}
        onClick={() => { toggle(row.step); select(row.step) }}>{line(row.step)}</TreeRow>
    )
  }
  return (
    <div ref={scroller} className={long ? 'app-tree app-tree-long' : 'app-tree app-step-wrap'}>
      <div role="tree" aria-label={t.treeLabel} tabIndex={-1} onKeyDown={onKeyDown} style={long ? { height: virtual.getTotalSize(), position: 'relative' } : undefined}>
        {long ? virtual.getVirtualItems().map((v) => draw(v.index, v.start)) : all.map((_, i) => draw(i))}
      </div>
    </div>
  )
}

type RowProps = {
  row: Row
  index: number
  open: boolean
  active: boolean
  selected: boolean
  /** place is where a virtual row stands; undefined: in the flow. */
  place: { start: number; measure: (el: HTMLElement | null) => void } | undefined
  onFocus: () => void
  onClick: () => void
  children: ReactNode
}

function TreeRow({ row: { step, level, place: nth, size: of }, index, open, active, selected, place, onFocus, onClick, children }: RowProps) {
  const parts = step.children.length > 0
  return (
    // The tree around it hears the keys.
    // eslint-disable-next-line jsx-a11y-x/click-events-have-key-events
    <div role="treeitem" aria-level={level} aria-posinset={nth} aria-setsize={of} aria-selected={selected} {...(parts ? { 'aria-expanded': open } : {})}
      tabIndex={active ? 0 : -1} data-index={index} ref={place?.measure} onFocus={onFocus} onClick={onClick}
      className="app-tree-row" style={{ paddingInlineStart: `calc(${level - 1} * ${indent})`, ...(place ? { position: 'absolute', top: 0, transform: `translateY(${place.start}px)` } : {}) }}>
      <Group gap={8} wrap="nowrap" className="app-step" data-selected={selected || undefined}>
        <span className="app-step-arrow" aria-hidden>{parts && <Icon name={open ? 'down' : 'right'} size={14} />}</span>
        {children}
      </Group>
    </div>
  )
}
