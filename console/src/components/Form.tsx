import type { KeyboardEvent, ReactNode } from 'react'
import { Paper } from '@mantine/core'
import { texts } from '../lib/texts'
import { announce } from './Announcer'
import { toast } from './toast'

/** readable is false if the browser cannot parse a field and so reports it as empty. That field gets the focus. */
export function readable(form: Element | null | undefined): boolean {
  const bad = [...(form?.querySelectorAll('input') ?? [])].find((input) => input.validity.badInput)
  bad?.focus()
  if (bad && document.activeElement !== bad) {
    toast(texts.common.badHidden)
    announce(texts.common.badHidden)
  }
  return !bad
}

/** Form is sent by its button, by Enter in a field, and by Ctrl+Enter anywhere in it. */
export function Form({ onSubmit, card = false, children }: { onSubmit: () => unknown; card?: boolean; children: ReactNode }) {
  const onKeyDown = (e: KeyboardEvent<HTMLElement>) => {
    if (e.key !== 'Enter' || !(e.ctrlKey || e.metaKey)) return
    if (e.target instanceof Element && e.target.closest('[aria-modal]')?.contains(e.currentTarget) === false) return // from a dialog above the form
    e.preventDefault()
    if (readable(e.currentTarget)) onSubmit()
  }
  return (
    <Paper component="form" noValidate withBorder={card} {...(card ? { p: 'md' } : { bg: 'transparent' })} onKeyDown={onKeyDown} onSubmit={(e) => { e.preventDefault(); if (readable(e.currentTarget)) onSubmit() }}>
      {children}
    </Paper>
  )
}
