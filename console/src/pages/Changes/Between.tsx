import { use, useState } from 'react'
import { Button, Grid, Paper, Stack, TextInput } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { InStore } from '../../api/inStore'
import { ComparisonBetween } from '../../components/Comparison'
import { Empty } from '../../components/Empty'
import { Form } from '../../components/Form'
import { MomentInput } from '../../components/MomentInput'
import { encodeObject } from '../../lib/ids'
import { parseContext } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { useFields, type Props } from './query'

const t = texts.changes
const c = texts.workbench.check
const quarter = { base: 12, sm: 6, md: 2.5 }

/** Between compares access at two revisions or times. */
export function Between(props: Props) {
  const { field, valid, submit } = useFields(props)
  const { from, to, permission, resource, subject, context } = props.asked
  const inStore = use(InStore)
  const read = (object?: string) => (object && !inStore ? encodeObject(object) : object)
  const client = useQueryClient()
  const [round, setRound] = useState(0)
  const repeat = () => {
    for (const key of ['sides', 'comparison']) client.removeQueries({ queryKey: [key] })
    setRound(round + 1)
  }
  return (
    <Stack>
      <Form card onSubmit={() => submit(repeat)}>
        <Grid align="flex-start">
          <Grid.Col span={{ base: 12, sm: 6 }}><MomentInput label={t.from} {...field('from')} /></Grid.Col>
          <Grid.Col span={{ base: 12, sm: 6 }}><MomentInput label={t.to} {...field('to')} /></Grid.Col>
          <Grid.Col span={quarter}><TextInput label={c.permission} placeholder="model#edit" {...field('permission')} /></Grid.Col>
          <Grid.Col span={quarter}><TextInput label={c.resource} placeholder={t.scope} {...field('resource')} /></Grid.Col>
          <Grid.Col span={quarter}><TextInput label={c.subject} placeholder={t.scope} {...field('subject')} /></Grid.Col>
          <Grid.Col span={quarter}><TextInput label={c.context} {...field('context')} /></Grid.Col>
          <Grid.Col span={{ base: 12, md: 2 }} className="app-beside-label"><Button type="submit" fullWidth>{t.compare}</Button></Grid.Col>
        </Grid>
      </Form>
      {from && valid
        ? <Paper withBorder p="md"><ComparisonBetween key={round} from={from} to={to} scope={{ permissions: permission ? [permission] : [], resource: read(resource), subject: read(subject), context: context ? parseContext(context) : undefined }} /></Paper>
        : <Empty kind="nothing" title={t.compareTitle}>{t.compareHint}</Empty>}
    </Stack>
  )
}
