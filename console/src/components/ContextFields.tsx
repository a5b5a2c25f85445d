import { Fieldset, Group, Select, TextInput } from '@mantine/core'
import { useState } from 'react'
import type { Caveat } from '../api/schema'
import { parseContext } from '../lib/relationship'
import { texts } from '../lib/texts'

const t = texts.workbench.check

/** read returns undefined for a text that is no context. */
function read(text: string): Record<string, unknown> | undefined {
  try {
    return parseContext(text.trim() || '{}')
  } catch {
    return undefined
  }
}

/** valueOf takes what was typed as JSON where the parameter is not a text. It is undefined for an empty field. */
function valueOf(type: string, text: string): unknown {
  if (text === '') return undefined
  if (['string', 'ipaddress', 'timestamp', 'duration', 'bytes'].includes(type)) return text
  try {
    const value: unknown = JSON.parse(text)
    // A JSON number would round a large integer, which the server therefore takes as text.
    const fits = ['int', 'uint'].includes(type) ? Number.isSafeInteger(value) : Number.isFinite(value)
    return typeof value === 'number' && !fits ? text : value
  } catch {
    return text
  }
}

function textOf(value: unknown): string {
  if (value === undefined) return ''
  return typeof value === 'string' ? value : JSON.stringify(value)
}

type FieldProps = { name: string; type: string; value: unknown; disabled: boolean; onChange: (value: unknown) => void }

/** Field shows the typed text as long as that means its value. Printing the value would turn "10.0" into "10" before the next key. */
function Field({ name, type, value, disabled, onChange }: FieldProps) {
  const [typed, setTyped] = useState('')
  const current = JSON.stringify(valueOf(type, typed)) === JSON.stringify(value)
  const change = (text: string) => {
    setTyped(text)
    onChange(valueOf(type, text))
  }
  return (
    <TextInput
      label={name}
      description={type}
      disabled={disabled}
      value={current ? typed : textOf(value)}
      onChange={(e) => change(e.currentTarget.value)}
    />
  )
}

/** ContextFields is a form of the parameters of a caveat, over the JSON of the context. It is disabled while it would overwrite unfinished JSON. */
export function ContextFields({ caveats, value, onChange }: { caveats: Caveat[]; value: string; onChange: (value: string) => void }) {
  const [name, setName] = useState<string | null>(caveats.length === 1 ? (caveats[0]?.name ?? null) : null)
  if (caveats.length === 0) return null
  const chosen = caveats.find((c) => c.name === name)
  const context = read(value)
  const set = (parameter: string, given: unknown) => {
    const json = JSON.stringify({ ...context, [parameter]: given }) // omits an undefined value
    onChange(json === '{}' ? '' : json)
  }
  return (
    <Fieldset legend={t.parameters} mb="sm" p="sm">
      <Select label={t.caveat} data={caveats.map((c) => c.name)} value={name} onChange={setName} clearable maw={320} />
      {chosen && (
        <Group mt="xs" align="flex-end">
          {chosen.parameters.map((p) => (
            <Field
              key={p.name}
              name={p.name}
              type={p.type}
              value={context?.[p.name]}
              disabled={!context}
              onChange={(given) => set(p.name, given)}
            />
          ))}
        </Group>
      )}
    </Fieldset>
  )
}
