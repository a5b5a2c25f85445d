import { ActionIcon, Checkbox, Menu, Text } from '@mantine/core'
import type { RowData } from '@tanstack/react-table'
import { Fragment, useMemo, useRef, useState, type MouseEvent } from 'react'
import { texts } from '../../lib/texts'
import { Icon } from '../Icon'
import type { ModelRow } from './model'
import { canUnfold, phonePlace } from './phone'
import type { Props, RowAction } from './types'

type RowProps<T extends RowData> = {
  row: ModelRow<T>
  table: Props<T>
  grid: string
  index: number
  narrow: boolean
  /** place is where a virtual row stands; undefined: in the flow. */
  place: { start: number; measure: (el: HTMLElement | null) => void } | undefined
  active: boolean
  selected: boolean
  onFocus: () => void
}

export function Row<T extends RowData>({ row, table, grid, index, narrow, place, active, selected, onFocus }: RowProps<T>) {
  const [unfolded, setUnfolded] = useState(false)
  // Scrolling and measuring draw every row again, but change no cell.
  const cells = useMemo(() => {
    const name = table.rowName(row.original)
    const folded = narrow && !unfolded
    const unfolds = narrow && canUnfold(table.columns)
    const firstColumn = table.onSelect ? 2 : 1 // a folded row omits cells, so each states its column
    return (
      <>
        {table.onSelect && <div role="cell"><Checkbox size="sm" aria-label={texts.common.select(name)} checked={selected} onChange={row.getToggleSelectedHandler()} /></div>}
        <div className="dt-cells" data-folded={folded || undefined}>
          {table.columns.map((c, i) => (!folded || phonePlace(c, i) !== 'folded') && (
            <div role="cell" key={c.id} aria-colindex={firstColumn + i} className="dt-cell" data-sticky={c.sticky} data-place={phonePlace(c, i)}>
              {narrow && (unfolded || c.phone === 'labeled') && <span className="dt-label">{c.header}</span>}
              <div className="dt-value">{c.cell(row.original)}</div>
            </div>
          ))}
        </div>
        {(table.actions || unfolds) && (
          <div role="cell" aria-colindex={firstColumn + table.columns.length} className="dt-actions">
            {unfolds && (
              <ActionIcon variant="subtle" color="gray" size={30} className="dt-unfold" aria-label={texts.common.allFields(name)} aria-expanded={unfolded} onClick={() => setUnfolded(!unfolded)}>
                <Icon name="down" size={16} />
              </ActionIcon>
            )}
            {table.actions && <Actions name={name} actions={table.actions(row.original)} />}
          </div>
        )}
      </>
    )
  }, [row, table, narrow, selected, unfolded])
  return (
    // The table around it hears the keys.
    // eslint-disable-next-line jsx-a11y-x/click-events-have-key-events
    <div role="row" aria-rowindex={row.index + 2} data-index={index} data-selected={selected || undefined} data-openable={table.onOpen ? true : undefined}
      tabIndex={active ? 0 : -1} ref={place?.measure} onFocus={onFocus} onClick={(e) => { if (opens(e)) table.onOpen?.(row.original) }} className="dt-row"
      style={{ gridTemplateColumns: grid, ...(place ? { position: 'absolute', insetInline: 0, top: 0, transform: `translateY(${place.start}px)` } : {}) }}>
      {cells}
    </div>
  )
}

/** opens tells whether a click is one on the row: not on what is in it to be pressed, nor the end of selecting text. */
function opens(e: MouseEvent<HTMLElement>): boolean {
  const target = e.target instanceof Element ? e.target : e.currentTarget
  return e.currentTarget.contains(target) && !target.closest('a, button, input, label, [role=menu], [role=dialog]') && !window.getSelection()?.toString()
}

// Not keydown: the key that opens the menu would close it.
const menuEnds = ['mousedown', 'touchstart']

function Actions({ name, actions }: { name: string; actions: RowAction[] }) {
  const [opened, setOpened] = useState(false)
  const button = useRef<HTMLButtonElement>(null)
  if (actions.length === 0) return null
  // A dialog that an entry opens gives the focus back to what has it now.
  const act = (a: RowAction) => {
    setOpened(false)
    button.current?.focus()
    a.onClick()
  }
  return (
    <Menu opened={opened} onChange={setOpened} clickOutsideEvents={menuEnds} position="bottom-end" withinPortal withInitialFocusPlaceholder={false}>
      <Menu.Target>
        <ActionIcon ref={button} variant="subtle" color="gray" size={30} aria-label={texts.common.actionsFor(name)} data-row-menu><Icon name="more" /></ActionIcon>
      </Menu.Target>
      <Menu.Dropdown maw={300}>
        {actions.map((a, i) => (
          <Fragment key={a.label}>
            {a.danger && i > 0 && <Menu.Divider />}
            <Menu.Item {...(a.danger ? { c: 'var(--mantine-color-error)' } : {})} disabled={!!a.reason} onClick={() => act(a)}>
              {a.label}
              {a.reason && <Text size="xs">{a.reason}</Text>}
            </Menu.Item>
          </Fragment>
        ))}
      </Menu.Dropdown>
    </Menu>
  )
}
