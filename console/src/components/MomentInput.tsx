import { useState } from 'react'
import { Input, TextInput } from '@mantine/core'
import { fromLocalTime, localTime } from '../lib/moment'
import { texts } from '../lib/texts'

const t = texts.common
type Props = { label: string; description?: string; error?: string; value: string; onChange: (value: string) => void }

/** MomentInput takes a revision or a time. Its date picker enters local time as UTC, so that a link means the same everywhere. */
export function MomentInput({ value, onChange, ...field }: Props) {
  const [picked, setPicked] = useState('') // as typed: a partial year does not survive the conversion
  const pick = (local: string) => {
    setPicked(local)
    onChange(fromLocalTime(local))
  }
  return (
    <TextInput {...field} value={value} onChange={(e) => onChange(e.currentTarget.value.trim())} placeholder={t.momentExample} autoComplete="off" spellCheck={false}
      inputContainer={(text) => (
        <div className="app-moment">
          {text}
          <Input type="datetime-local" step={1} max="9999-12-31T23:59:59" withAria={false} aria-label={t.pickTime(field.label)} value={fromLocalTime(picked) === value ? picked : localTime(value)} onChange={(e) => pick(e.currentTarget.value)} />
        </div>
      )} />
  )
}
