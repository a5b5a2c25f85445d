import { useEffect, useMemo, useRef, useState, type MouseEvent } from 'react'
import { Button, Text } from '@mantine/core'
import type { SymbolJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { buttonOf, useArrows } from '../../lib/spatial'
import { texts } from '../../lib/texts'
import { accepted, arrange, smooth, type Box } from './boxes'

const t = texts.pictures.schema
const few = 5 // types that fit the window with their relations
const zooms = { least: 0.1, most: 1.5, step: 1.25 }

type Props = { symbols: SymbolJson[]; /** current is the declaration whose neighbours alone are drawn. */ current: SymbolJson | undefined; onChoose: (s: SymbolJson) => void; onAll: () => void }

/** Diagram draws the types of a text. Pointing at one brings out its arrows with their relations. */
export default function Diagram({ symbols, current, onChoose, onAll }: Props) {
  const [asked, setDetailed] = useState<boolean>()
  const detailed = asked ?? (!!current || symbols.filter((s) => s.kind === 'KIND_DEFINITION').length <= few)
  const { boxes, arrows, hubs, width, height } = useMemo(() => arrange(symbols, detailed, current), [symbols, detailed, current])
  const frame = useRef<HTMLDivElement>(null)
  const [zoom, setZoom] = useState(1)
  const [pointed, point] = useState<string>()
  const keys = useArrows(boxes)
  const marked = boxes.find((b) => b.head === current)?.id
  const shown = marked ?? boxes.toSorted((a, b) => a.position.y - b.position.y)[0]?.id
  const lit = pointed ?? marked
  useEffect(() => {
    buttonOf(frame.current, shown)?.scrollIntoView({ block: 'nearest', inline: 'center' })
  }, [shown, boxes])
  if (boxes.length === 0) return <Text size="sm" p="md">{texts.schema.outlineEmpty}</Text>
  const scale = (to: number) => setZoom(Math.min(Math.max(to, zooms.least), zooms.most))
  const fit = () => scale(Math.min((frame.current?.clientWidth ?? width) / width, (frame.current?.clientHeight ?? height) / height, 1))
  const choose = (b: Box, e: MouseEvent) => {
    const row = e.target instanceof Element ? e.target.closest<HTMLElement>('[data-row]')?.dataset['row'] : undefined
    onChoose([...b.relations, ...b.permissions][Number(row)] ?? b.head)
  }
  const targets = (b: Box) => arrows.filter((a) => a.from === b.id).map((a) => boxes[Number(a.to)]?.head.name ?? '')
  return (
    <div className="app-diagram">
      {hubs.length > 0 && <Text size="xs" px="sm" py={6}>{t.hubs(hubs)}</Text>}
      <div ref={frame} className="app-diagram-frame" role="group" aria-label={t.label}>
        <div className="app-diagram-sheet" style={{ width, height, zoom }}>
          <svg width={width} height={height} aria-hidden>
            <marker id="arrowhead" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto"><polygon points="0,0 8,4 0,8" /></marker>
            {arrows.map((a, i) => <path key={i} d={smooth(a.points)} markerEnd="url(#arrowhead)" data-lit={lit && (a.from === lit || a.to === lit)}><title>{a.by.join(', ')}</title></path>)}
          </svg>
          {boxes.map((b) => (
            <button key={b.id} type="button" {...keys(b.id)} className="app-diagram-box" data-kind={b.head.kind} data-lit={b.id === lit} title={t.box(b.head.name ?? '', targets(b))}
              style={{ left: b.position.x - b.width / 2, top: b.position.y - b.height / 2, width: b.width, height: b.height }}
              onClick={(e) => choose(b, e)} onPointerEnter={() => point(b.id)} onPointerLeave={() => point(undefined)} onFocusCapture={() => point(b.id)} onBlur={() => point(undefined)}>
              <b>{b.head.name}</b>
              {detailed && b.relations.map((r, i) => (
                <span key={i} data-row={i} data-lit={arrows.some((a) => a.to === lit && a.from === b.id && a.by.includes(r.name ?? ''))} title={r.declaration}>{r.name}<i>{accepted(r)}</i></span>
              ))}
              {detailed && b.permissions.length > 0 && <span data-row={b.relations.length} className="app-diagram-permissions" title={b.permissions.map((p) => p.name).join(', ')}>{t.permissions(b.permissions.length)}</span>}
            </button>
          ))}
        </div>
      </div>
      <Button.Group className="app-diagram-zoom">
        {current && <Button size="xs" variant="default" onClick={onAll}>{t.all}</Button>}
        <Button size="xs" variant="default" onClick={() => { setDetailed(!detailed); setZoom(1) }}>{detailed ? t.namesOnly : t.detailed}</Button>
        <Button size="xs" variant="default" aria-label={t.zoomOut} onClick={() => scale(zoom / zooms.step)}>−</Button>
        <Button size="xs" variant="default" onClick={fit}>{t.fit}</Button>
        <Button size="xs" variant="default" aria-label={t.zoomIn} onClick={() => scale(zoom * zooms.step)}>+</Button>
      </Button.Group>
    </div>
  )
}
