import { useState } from 'react'
import { Paper, Text } from '@mantine/core'
import { clock } from '../../lib/format'
import { texts } from '../../lib/texts'
import { ceiling, trace } from './scale'
import './chart.css'

const t = texts.operations
const digits = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, notation: 'compact' })
const hues = [0, 2, 5, 1, 4, 7, 3, 6]
const dashes = ['', '6 4', '1 4'] // lines differ by more than their colour
const shortest = 60_000 // milliseconds that the time axis spans at least

/** Line has one value for each time of its chart; undefined: nothing was measured. */
export type Line = { name: string; values: (number | undefined)[] }

/** Chart draws values over time. Its legend has the newest values, or those under the pointer. */
export function Chart({ title, unit, times, lines }: { title: string; unit: string; times: number[]; lines: Line[] }) {
  const [pointed, point] = useState<number>()
  const known = lines.flatMap((l) => l.values).filter((v) => v !== undefined)
  const most = Math.max(0, ...known)
  const top = ceiling(most)
  const end = times.at(-1) ?? 0
  const begin = Math.min(times[0] ?? 0, end - shortest)
  const x = (time: number) => (100 * (time - begin)) / (end - begin)
  const at = pointed === undefined ? times.length - 1 : times.findIndex((time) => x(time) >= pointed)
  const say = (v: number | undefined) => (v === undefined ? t.noData : digits.format(v) + unit)
  const stroke = (i: number) => ({ className: `app-hue-${hues[i % hues.length]}`, strokeDasharray: dashes[i % dashes.length] })
  return (
    <Paper withBorder p="sm" component="figure" className="chart">
      <figcaption>{title}{pointed !== undefined && <span>{clock(new Date(times[at] ?? end))}</span>}</figcaption>
      {known.length === 0 ? <Text size="sm" c="dimmed" className="chart-empty">{t.chart.nothing}</Text> : (
        <>
          <ul>{lines.map((l, i) => <li key={i}>{l.name && <svg width="18" height="4" aria-hidden><path d="M1 2H17" {...stroke(i)} /></svg>}{l.name} <b>{say(l.values[at])}</b></li>)}</ul>
          <div className="chart-plot" role="img" aria-label={t.chart.summary(clock(new Date(begin)), clock(new Date(end)), say(most))}>
            <div className="chart-y">{[top, top / 2, 0].map((v) => <span key={v}>{say(v)}</span>)}</div>
            <svg viewBox="0 0 100 100" preserveAspectRatio="none" onPointerLeave={() => point(undefined)}
              onPointerMove={(e) => { const r = e.currentTarget.getBoundingClientRect(); point(Math.min((100 * (e.clientX - r.left)) / r.width, 100)) }}>
              <path className="chart-grid" d={`M0 0H100M0 50H100M0 100H100${pointed === undefined ? '' : `M${x(times[at] ?? end)} 0V100`}`} />
              {lines.map((l, i) => <path key={i} {...stroke(i)} d={trace(l.values.map((v, j) => (v === undefined ? v : { x: x(times[j] ?? end), y: 100 - (100 * v) / top })))} />)}
            </svg>
            <div className="chart-x">{[begin, end].map((time) => <span key={time}>{clock(new Date(time))}</span>)}</div>
          </div>
        </>
      )}
    </Paper>
  )
}
