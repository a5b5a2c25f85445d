import { useState } from 'react'
import { Text, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { deleteObject, useDelete } from '../../api/deletes'
import type { Outcome } from '../../api/plans'
import { isObject, parseObject } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { DeleteForm } from './DeleteForm'

const t = texts.relationships.deleteObject

type Props = { onOutcome: (o: Outcome) => void; onDone: () => void }

/** DeleteObject previews and deletes all relationships of one object. */
export function DeleteObject({ onOutcome, onDone }: Props) {
  const [text, setText] = useState('')
  const [fault, setFault] = useState('')
  const object = text.trim()
  const [settled] = useDebouncedValue(object, 400)
  const valid = isObject(object)
  const change = useDelete(valid && settled === object ? deleteObject(object) : undefined, onOutcome)
  const edit = (value: string) => {
    setText(value)
    setFault('')
    change.reset()
  }
  const explain = () => {
    try {
      parseObject(object)
    } catch (e) {
      setFault(e instanceof Error ? e.message : String(e))
    }
  }
  return (
    <DeleteForm change={change} what={t.what} onInvalid={valid ? undefined : explain} onDone={onDone}>
      <Text size="sm">{t.about}</Text>
      <TextInput
        data-autofocus
        label={t.label}
        placeholder="user:maria"
        value={text}
        error={fault}
        readOnly={change.writing}
        onChange={(e) => edit(e.currentTarget.value)}
        autoComplete="off"
        spellCheck={false}
        classNames={{ input: 'app-mono' }}
      />
    </DeleteForm>
  )
}
