import { useState } from 'react'
import { TextInput } from '@mantine/core'
import { fromDisplayed, fromLocalTime, localTime } from '../lib/moment'
import { texts } from '../lib/texts'
import { DateInput } from './DateInput'

const t = texts.common
type Props = { label: string; description?: string; error?: string; value: string; onChange: (value: string) => void }

/** MomentInput takes a revision or a time. Its date picker enters local time as UTC, so that a link means the same everywhere. */
export function MomentInput({ value, onChange, ...field }: Props) {
  const [picked, setPicked] = useState('') // as typed: a partial year does not survive the conversion
  const [edits, setEdits] = useState(0) // typed text replaces an incomplete date in the picker
  const [typed, setTyped] = useState('') // with the space at its end: without it, "12 5" would become revision 125
  const type = (text: string) => {
    setTyped(text)
    setEdits(edits + 1)
    onChange(fromDisplayed(text.trim()))
  }
  const pick = (local: string) => {
    setPicked(local)
    onChange(fromLocalTime(local))
  }
  return (
    <TextInput {...field} value={typed.trim() === value ? typed : value} onChange={(e) => type(e.currentTarget.value)} placeholder={t.momentExample} autoComplete="off" spellCheck={false}
      inputContainer={(text) => (
        <div className="app-moment">
          {text}
          <DateInput key={edits} type="datetime-local" step={1} aria-label={t.pickTime(field.label)} value={fromLocalTime(picked) === value ? picked : localTime(value)} onChange={pick} />
        </div>
      )} />
  )
}
