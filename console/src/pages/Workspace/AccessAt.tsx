import { Box, Button, Group, Stack, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import type { ExportAccessResponseJson } from '../../api/gen/pemba/portal/v1/audit_pb'
import type { WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { save } from '../../api/portal/exports'
import { saved } from '../../components/Announcer'
import { Failure } from '../../components/Failure'
import { Form } from '../../components/Form'
import { MomentInput } from '../../components/MomentInput'
import { Instant } from '../../components/When'
import { faultOf } from '../../lib/faults'
import { localTime, parseMoment } from '../../lib/moment'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

const t = texts.accessReport

type Props = {
  workspace: WorkspaceJson
  search: string
  value: string
  onChange: (at: string) => void
  /** since is the earliest time that can be selected. */
  since: string | undefined
  /** shown is the time of the matrix; undefined while there is none. */
  shown: string | undefined
}

/** AccessAt selects the point in time of the permission matrix, and exports the matrix. */
export function AccessAt({ workspace: w, search, value, onChange, since, shown }: Props) {
  const [text, setText] = useFollowing(value, value)
  const [fault, setFault] = useFollowing<string | undefined>(value, undefined)
  const submit = () => {
    const found = text ? faultOf(parseMoment, text) : undefined
    setFault(found)
    if (!found) onChange(text)
  }
  const report = useMutation({
    mutationFn: async () => {
      const file = `access-${w.name ?? ''}-${localTime(shown).slice(0, 10)}.csv`
      const at = /[dhms]$/.test(value) && shown ? shown : value // a duration has moved since the matrix was read
      await save<ExportAccessResponseJson>('/portal/v1/access:export', { resource: `${w.kind}:${w.id}`, permission: 'read', search, at }, (m) => m.csv, file, 'text/csv')
      saved(t.exported(file))
    },
  })
  return (
    <Stack gap={6}>
      <Form onSubmit={submit}>
        <Group gap="xs" align="flex-start">
          <Box className="app-grow" maw={480}><MomentInput label={texts.common.asOf} value={text} onChange={setText} error={fault} /></Box>
          <Button type="submit" variant="default" mt={25}>{texts.relationships.apply}</Button>
        </Group>
      </Form>
      {since && <Text size="sm" c="dimmed">{t.since} <Instant at={since} />.</Text>}
      <Group gap="xs">
        <Button size="compact-sm" variant="default" disabled={!shown || text !== value} loading={report.isPending} onClick={() => report.mutate()}>{t.export}</Button>
        {value && <Button size="compact-sm" variant="default" onClick={() => onChange('')}>{t.current}</Button>}
        <Text size="sm" fw={500} role="status">{value && shown && <>{t.showing} <Instant at={shown} />.</>}</Text>
      </Group>
      {w.kind === 'model' && <Text size="sm" c="dimmed">{texts.removals.publishedReaders}</Text>}
      {report.isError && <Failure error={report.error} what={t.export} />}
    </Stack>
  )
}
