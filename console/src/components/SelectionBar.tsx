import { Fragment, useRef, type ReactNode } from 'react'
import { Button, Group, Text } from '@mantine/core'
import { focusList } from '../lib/focusList'
import { count } from '../lib/format'
import { fewNames, hiddenFirst, type Item } from '../lib/items'
import { texts } from '../lib/texts'
import { InNoticeBar } from './NoticeBar'

const t = texts.selection

/** SelectAll selects everything that matches the filter, loaded or not. */
export type SelectAll = { total: number; loading: boolean; onClick: () => void }

type Props = {
  label?: string
  of: { items: readonly Item[]; complete: boolean; clear: () => void }
  all?: SelectAll
  /** children are the actions. */
  children: ReactNode
}

/** SelectionBar names the selected rows, and offers actions on them. It is docked, so that selecting moves no row. */
export function SelectionBar({ label = t.label, of: selection, all, children }: Props) {
  const bar = useRef<HTMLElement>(null)
  const { items } = selection
  if (items.length === 0) return null
  const hidden = items.filter((i) => i.hidden).length
  const names = fewNames(hiddenFirst(items).map((i) => i.name))
  const offersAll = all && (items.length < all.total || !selection.complete)
  // Both buttons disappear once they have worked, so they pass the focus on.
  const selectAll = () => {
    bar.current?.focus({ preventScroll: true })
    all?.onClick()
  }
  const clear = () => {
    focusList()
    selection.clear()
  }
  return (
    <InNoticeBar>
      <section ref={bar} tabIndex={-1} aria-label={label} className="app-selection">
        <div className="app-selection-names">
          <Text size="sm" fw={600} flex="none">
            {texts.common.selected(count(items.length))}
          </Text>
          {hidden > 0 && <span className="app-unseen">{t.hidden(hidden)}</span>}
          <Text size="sm" truncate>
            {names.map((name, i) => (
              <Fragment key={i}>
                {i > 0 && ', '}
                <bdi>{name}</bdi>
              </Fragment>
            ))}
          </Text>
        </div>
        <Group gap={6}>
          {children}
          {offersAll && (
            <Button size="xs" variant="subtle" color="gray" loading={all.loading} onClick={selectAll}>
              {t.all(all.total)}
            </Button>
          )}
          <Button size="xs" variant="subtle" color="gray" onClick={clear}>
            {t.none}
          </Button>
        </Group>
      </section>
    </InNoticeBar>
  )
}
