import { useState } from 'react'
import { Text } from '@mantine/core'
import { hiddenFirst, type Item } from '../lib/items'
import { texts } from '../lib/texts'
import { ScrollBox } from './ScrollBox'

const t = texts.selection

type Props = {
  /** title stands above the names. Without one, the preceding text must introduce them. */
  title?: string
  items: readonly Item[]
  /** past is set for a result. The list has changed by then, so what it hid is not marked. */
  past?: boolean
  /** inView is how many are listed before the fold. */
  inView?: number
}

/** Affected names whom a bulk action affects. Those that the list hides come first, and a long list is folded. */
export function Affected({ title, items, past = false, inView = 5 }: Props) {
  const [unfolded, setUnfolded] = useState(false)
  if (items.length === 0) return null
  const ordered = hiddenFirst(items).map((i) => (past ? { ...i, hidden: false } : i))
  const rest = ordered.slice(inView)
  const hiddenRest = rest.filter((i) => i.hidden).length
  return (
    <div role="group" aria-label={title} className="app-affected">
      {title && <Text size="sm">{title}</Text>}
      <Names of={ordered.slice(0, inView)} />
      {rest.length > 0 && (
        <details onToggle={(e) => setUnfolded(e.currentTarget.open)}>
          <summary>
            {t.more(rest.length)} {hiddenRest > 0 && <span className="app-unseen">{t.hidden(hiddenRest)}</span>}
          </summary>
          {unfolded && (
            <ScrollBox label={t.more(rest.length)} low>
              <Names of={rest} />
            </ScrollBox>
          )}
        </details>
      )}
    </div>
  )
}

/** Names uses plain elements, because there can be thousands. */
const Names = ({ of }: { of: readonly Item[] }) => (
  <ul>
    {of.map(({ id, name, detail, hidden }) => (
      <li key={id}>
        <bdi className="app-medium">{name}</bdi> {detail && detail !== name && <bdi className="app-affected-detail">{detail}</bdi>}{' '}
        {hidden && <span className="app-unseen">{t.hiddenOne}</span>}
      </li>
    ))}
  </ul>
)
