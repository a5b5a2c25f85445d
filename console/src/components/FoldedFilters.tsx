import { useId, useState, type ReactNode } from 'react'
import { Button } from '@mantine/core'
import { texts } from '../lib/texts'
import { useNarrow } from '../lib/useNarrow'
import { Icon } from './Icon'

type Props = {
  /** values are the applied filters. The button counts those that are set, so that a filtered list does not look complete. */
  values: readonly unknown[]
  /** invalid keeps the fields in view, because one of them shows an error. */
  invalid?: boolean
  children: ReactNode
}

/** FoldedFilters puts a list's filters behind one button on a phone. On a wider screen, it does not affect their layout. */
export function FoldedFilters({ values, invalid = false, children }: Props) {
  const id = useId()
  const narrow = useNarrow()
  const [open, setOpen] = useState(false)
  if (invalid && !open) setOpen(true)
  const applied = values.filter(Boolean).length
  return (
    <>
      {narrow && (
        <Button
          className="app-filter-button"
          variant={applied > 0 ? 'light' : 'default'}
          px="xs"
          leftSection={<Icon name="filter" size={16} />}
          aria-expanded={open}
          aria-controls={id}
          onClick={() => setOpen(!open)}
        >
          {texts.common.filter(applied)}
        </Button>
      )}
      <div id={id} className="app-filters" data-open={open || undefined}>
        {children}
      </div>
    </>
  )
}
