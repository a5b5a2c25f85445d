import { useState } from 'react'
import { Button, CloseButton, Group, TextInput } from '@mantine/core'
import type { ProposedMoveJson } from '../../api/gen/pemba/v1/access_service_pb'
import { Form } from '../../components/Form'
import { texts } from '../../lib/texts'

const t = texts.comparison.renames
const form = /^([\w/]+)#(\w+)=(\w+)$/

export function moveOf(rename: string): ProposedMoveJson {
  const [, resourceType, from, to] = form.exec(rename) ?? []
  return { resourceType, from, to }
}

/** Renames edits the renames that are written with a draft. A suggestion applies only if it is chosen. */
export function Renames({ value, suggested, onChange }: { value: string[]; suggested: string[]; onChange: (renames: string[]) => void }) {
  const [text, setText] = useState('')
  const [fault, setFault] = useState('')
  const add = (rename: string) => {
    setFault(form.test(rename) ? '' : t.malformed(rename))
    if (!form.test(rename)) return
    setText('')
    onChange([...new Set([...value, rename])])
  }
  return (
    <Form onSubmit={() => add(text.trim())}>
      <Group gap="xs" px="xs" pt="xs" align="flex-start">
        <TextInput size="xs" w={240} aria-label={t.label} placeholder="document#viewer=reader" value={text} onChange={(e) => setText(e.currentTarget.value)} error={fault} classNames={{ input: 'app-mono' }} spellCheck={false} />
        <Button size="xs" variant="default" type="submit">{t.add}</Button>
        {value.map((r) => <span key={r} className="app-chip"><span className="app-mono">{r}</span><CloseButton size={24} aria-label={t.remove(r)} onClick={() => onChange(value.filter((other) => other !== r))} /></span>)}
        {suggested.filter((r) => !value.includes(r)).map((r) => <Button key={r} size="xs" onClick={() => add(r)}>{t.suggest(r)}</Button>)}
      </Group>
    </Form>
  )
}
