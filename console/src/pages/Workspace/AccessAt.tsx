import { useState } from 'react'
import { Box, Button, Group } from '@mantine/core'
import { Form } from '../../components/Form'
import { MomentInput } from '../../components/MomentInput'
import { faultOf } from '../../lib/faults'
import { parseMoment } from '../../lib/moment'
import { texts } from '../../lib/texts'

/** AccessAt selects the point in time of the permission matrix. */
export function AccessAt({ value, onChange }: { value: string; onChange: (at: string) => void }) {
  const [text, setText] = useState(value)
  const [fault, setFault] = useState<string>()
  const submit = () => {
    const found = text ? faultOf(parseMoment, text) : undefined
    setFault(found)
    if (!found) onChange(text)
  }
  return (
    <Form onSubmit={submit}>
      <Group gap="xs" align="flex-start">
        <Box className="app-grow" maw={480}><MomentInput label={texts.common.asOf} value={text} onChange={setText} error={fault} /></Box>
        <div className="app-beside-label"><Button type="submit" variant="default">{texts.relationships.apply}</Button></div>
      </Group>
    </Form>
  )
}
