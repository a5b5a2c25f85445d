import { useState } from 'react'
import { Autocomplete, Textarea, type AutocompleteProps, type TextareaProps } from '@mantine/core'
import { useModel, type Scope } from '../../api/stores'
import { texts } from '../../lib/texts'
import type { Field, Fields, Part } from './fields'
import { suggestions } from './model'

const t = texts.stores
const code = { autoComplete: 'off', autoCapitalize: 'none', spellCheck: false, classNames: { input: 'app-mono' } }
const examples = { user: 'user:anne', relation: 'viewer', object: 'document:plan', userType: 'user', objectType: 'document' }

/** Draft is the state of a form. */
type Draft = { fields: Fields; faults: Fields; set: (fields: Fields) => void }

/** NameInput closes its suggestions when Enter sends the form, or they would cover the answer. */
export function NameInput(p: AutocompleteProps) {
  const [open, setOpen] = useState(false)
  return (
    <Autocomplete {...code} limit={100} dropdownOpened={open} onDropdownOpen={() => setOpen(true)} onDropdownClose={() => setOpen(false)}
      onKeyUp={(e) => { if (e.key === 'Enter') setOpen(false) }} {...p} />
  )
}

/** PartInput suggests the names of the model. direct is for tuples, which cannot have computed relations. */
export function PartInput({ scope, draft, part, direct = false, ...rest }: AutocompleteProps & { scope: Scope; draft: Draft; part: Part; direct?: boolean }) {
  const data = suggestions(useModel(scope), part, draft.fields, direct)
  return (
    <NameInput label={t.fields[part]} placeholder={examples[part]} data={data} error={draft.faults[part]}
      value={draft.fields[part] ?? ''} onChange={(text) => draft.set({ ...draft.fields, [part]: text })} {...rest} />
  )
}

export const LinesInput = ({ draft, field, ...rest }: TextareaProps & { draft: Draft; field: Field }) => (
  <Textarea {...code} autosize minRows={2} maxRows={10} error={draft.faults[field]}
    value={draft.fields[field] ?? ''} onChange={(e) => draft.set({ ...draft.fields, [field]: e.currentTarget.value })} {...rest} />
)
