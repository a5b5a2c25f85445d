import { Fragment, useState, type ReactNode } from 'react'
import { texts } from '../../lib/texts'

const t = texts.comparison
const code = (name: string) => <span className="app-mono">{name}</span>

/** Folded lists the first few names in a line, and the others on request. total counts unlisted ones too. */
export function Folded({
  names,
  total = names.length,
  few = 3,
  render = code,
}: {
  names: string[]
  total?: number
  few?: number
  render?: (name: string) => ReactNode
}) {
  const [open, setOpen] = useState(false)
  const shown = open ? names : names.slice(0, few)
  const rest = total - shown.length
  return (
    <>
      {shown.map((name, i) => (
        <Fragment key={name}>
          {i > 0 && ', '}
          {render(name)}
        </Fragment>
      ))}
      {shown.length === names.length && rest > 0 && ` ${t.andMore(rest)}`}
      {names.length > few && (
        <>
          {' '}
          <button type="button" className="app-link-button" aria-expanded={open} onClick={() => setOpen(!open)}>
            {open ? t.fewer : t.andMore(rest)}
          </button>
        </>
      )}
    </>
  )
}
