import { Fragment, useEffect, useId, useRef, type CSSProperties, type ReactNode } from 'react'
import { buttonOf, useArrows } from '../../lib/spatial'
import { texts } from '../../lib/texts'
import { Icon } from '../Icon'
import { useCopy } from '../Named'
import './flow.css'

/** FlowNode is a box; row may lie between two rows. label says in words what its lines show. */
export type FlowNode = {
  id: string; column: number; row: number; title: string; label: string; onClick: () => void
  about?: string; mark?: ReactNode; hue?: number; look?: 'pill' | 'more' | 'centre'; pressed?: boolean
  /** object is the id of what the box shows, for a button that copies it. */
  object?: string | undefined
}
/** FlowLine leads from a box to one further right. */
export type FlowLine = { from: string; to: string; hue: number; dashed?: boolean }
/** FlowColumn has its left edge and width in percent. */
export type FlowColumn = { left: number; width: number }

const rowHeight = 48

/** beside is the row for a box that several rows lead to: their middle, but in view together with the first. */
export const beside = (first: number, rows: number): number => first + Math.min(Math.max(rows - 1, 0) / 2, 4)

type Props = { label: string; titles: readonly string[]; columns: readonly FlowColumn[]; nodes: FlowNode[]; lines: FlowLine[]; minWidth: number; /** centre is the box to keep in view. */ centre?: string }

/** Flow draws boxes in columns with lines between them. It grows downwards instead of shrinking, so text stays readable. */
export function Flow({ label, titles, columns, nodes, lines, minWidth, centre }: Props) {
  const frame = useRef<HTMLDivElement>(null)
  const before = useRef(centre)
  const help = useId()
  // Columns count as far apart, so that up and down stay within one.
  const arrows = useArrows(nodes.map((n) => ({ id: n.id, position: { x: n.column * 1e6, y: n.row * rowHeight } })))
  const height = (Math.max(0, ...nodes.map((n) => n.row)) + 1) * rowHeight
  const ends = new Map(nodes.map((n) => [n.id, { left: 0, width: 0, ...columns[n.column], y: (n.row + 0.5) * rowHeight }]))
  const across = (column: number) => ({ left: `${columns[column]?.left}%`, width: `${columns[column]?.width}%` })
  const rightEdge = (column: number) => `calc(${across(column).left} + ${across(column).width})`
  const curve = (l: FlowLine): string => {
    const [a, b] = [ends.get(l.from), ends.get(l.to)]
    if (!a || !b) return ''
    const middle = (a.left + a.width + b.left) / 2
    return `M${a.left + a.width} ${a.y}C${middle} ${a.y} ${middle} ${b.y} ${b.left} ${b.y}`
  }
  useEffect(() => {
    const box = buttonOf(frame.current, centre || before.current)
    before.current = centre
    box?.scrollIntoView({ block: 'nearest', inline: 'center' })
    if (document.activeElement === document.body) box?.focus() // the box that had the focus is gone
  }, [centre])
  return (
    <div ref={frame} className="flow" role="group" aria-label={label} aria-describedby={help}>
      <span id={help} hidden>{texts.pictures.keys}</span>
      <div className="flow-titles" style={{ minWidth }} aria-hidden>{titles.map((title, i) => nodes.some((n) => n.column === i) && <span key={i} style={across(i)}>{title}</span>)}</div>
      <div className="flow-area" style={{ minWidth, height }}>
        <svg viewBox={`0 0 100 ${height}`} preserveAspectRatio="none" aria-hidden>
          {lines.map((l, i) => <path key={i} d={curve(l)} className={`app-hue-${l.hue}`} strokeDasharray={l.dashed ? '4 4' : undefined} />)}
        </svg>
        {nodes.map((n) => (
          <Fragment key={n.id}>
            <button type="button" {...arrows(n.id)} className={n.hue === undefined ? 'flow-node' : `flow-node flow-tinted app-hue-${n.hue}`} data-look={n.look}
              style={{ ...across(n.column), top: (n.row + 0.5) * rowHeight }} title={n.label} aria-pressed={n.pressed} onClick={n.onClick}>
              {n.mark && <span className="flow-mark">{n.mark}</span>}
              <span className="flow-text"><span className="flow-title">{n.title}</span>{n.about && <span className="flow-about">{n.about}</span>}</span>
            </button>
            {n.object && <CopyId of={n.object} tabIndex={arrows(n.id).tabIndex} style={{ left: rightEdge(n.column), top: (n.row + 0.5) * rowHeight }} />}
          </Fragment>
        ))}
      </div>
    </div>
  )
}

function CopyId({ of, ...rest }: { of: string; tabIndex: number; style: CSSProperties }) {
  const { copy, copied } = useCopy(of)
  const label = `${texts.common.copy} ${of}`
  return <button type="button" className="flow-copy" aria-label={label} title={label} onClick={copy} {...rest}><Icon name={copied ? 'check' : 'copy'} size={14} /></button>
}
