import type { Ref, SyntheticEvent } from 'react'
import { TextInput, type TextInputProps } from '@mantine/core'
import { texts } from '../lib/texts'
import { useFollowing } from '../lib/useFollowing'

type Props = Omit<TextInputProps, 'type' | 'value' | 'onChange'> & {
  type: 'date' | 'datetime-local'
  value: string
  onChange: (value: string) => void
  ref?: Ref<HTMLInputElement>
}

/** DateInput shows an incomplete date as an error. The browser reports it as '', which must not reach onChange. */
export function DateInput({ value, onChange, ...field }: Props) {
  const [draft, setDraft] = useFollowing(value, { text: value, bad: false })
  const read = (e: SyntheticEvent<HTMLInputElement>) => {
    const { value: text, validity } = e.currentTarget
    if (e.type !== 'change' && validity.badInput === draft.bad) return
    setDraft({ text, bad: validity.badInput })
    if (!validity.badInput && (text || value)) onChange(text)
  }
  // There is no change event between empty and incomplete.
  return (
    <TextInput
      {...field}
      max={field.type === 'date' ? '9999-12-31' : '9999-12-31T23:59:59'}
      value={draft.text}
      error={draft.bad ? texts.common.badDate[field.type] : field.error}
      onChange={read}
      onKeyUp={read}
      onBlur={read}
    />
  )
}
