import { useRef } from 'react'
import { texts } from '../../lib/texts'

const range = { least: 5, most: 60 }
const steps: Record<string, number> = { ArrowUp: 5, ArrowDown: -5, Home: -100, End: 100 }

/** Splitter sets the height of the panel below it, in percent of the window, by dragging or arrow keys. */
export function Splitter({ value, onChange }: { value: number; onChange: (percent: number) => void }) {
  const grabbed = useRef({ y: 0, value })
  const set = (percent: number) => onChange(Math.min(Math.max(percent, range.least), range.most))
  return (
    <div className="app-splitter" role="slider" tabIndex={0} aria-label={texts.schema.panelHeight} aria-orientation="vertical" aria-valuemin={range.least} aria-valuemax={range.most} aria-valuenow={Math.round(value)}
      onKeyDown={(e) => { const step = steps[e.key]; if (step) { e.preventDefault(); set(value + step) } }}
      onPointerDown={(e) => { e.currentTarget.setPointerCapture(e.pointerId); grabbed.current = { y: e.clientY, value } }}
      onPointerMove={(e) => { if (e.currentTarget.hasPointerCapture(e.pointerId)) set(grabbed.current.value + (100 * (grabbed.current.y - e.clientY)) / window.innerHeight) }}
      onDoubleClick={() => set(value > range.least ? range.least : range.most)} />
  )
}
