import { Alert, Button, Group, Loader, Stack, Table, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { once, useComparison, type Counts } from '../../api/comparison'
import type { CompareAccessRequestJson } from '../../api/gen/pemba/v1/access_service_pb'
import { at } from '../../api/revisions'
import { count } from '../../lib/format'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'
import { Failure } from '../Failure'
import { Loading } from '../Loading'
import { ScrollBox } from '../ScrollBox'
import { Examples } from './Examples'

const t = texts.comparison

/** Comparison shows who gains or loses access. Only a complete one says that nobody does. */
export function Comparison({ request }: { request: CompareAccessRequestJson }) {
  const { result, running, complete, error, stop, again } = useComparison(request)
  const { limit, beforeRevision = '0', afterRevision = '0', newPermissions = [] } = result?.summary ?? {}
  const same = complete && result?.counts.length === 0
  return (
    <Stack gap="xs" mt="xs" role="group" aria-label={t.title}>
      <Group justify="space-between" gap="xs">
        <Text size="sm" fw={600}>{t.title}</Text>
        <Button size="compact-sm" variant="default" onClick={running ? stop : again}>{running ? texts.common.stop : t.again}</Button>
      </Group>
      <div aria-live="polite" aria-busy={running}>
        {running && <Group gap="xs" wrap="nowrap"><Loader size="xs" /><Text size="sm">{result && !result.summary ? t.progress(result.examined, result.found) : t.progress(0, 0)}</Text></Group>}
        {same && <Text size="sm">{t.none}</Text>}
        {complete && <Text size="sm" c="dimmed">{request.revision ? t.completeBetween(beforeRevision, afterRevision) : t.completeAt(beforeRevision)} {same && (request.schema ?? request.model) && t.noProof}</Text>}
      </div>
      {!running && !complete && <Alert color="yellow" variant="light" title={t.incomplete}>{limit && sentence(limit)} {t.incompleteHint}</Alert>}
      {!running && error && <Failure error={error} what={t.what} />}
      {!running && result && (
        <>
          {result.counts.length > 0 && <CountTable counts={result.counts} />}
          {result.examples.length > 0 && <Examples request={request} result={result} />}
          {newPermissions.length > 0 && <Text size="sm">{t.added(newPermissions)}</Text>}
        </>
      )}
    </Stack>
  )
}

/** ComparisonBetween compares two revisions or times; without to, the first with now. */
export function ComparisonBetween({ from, to, scope }: { from: string; to?: string; scope?: CompareAccessRequestJson }) {
  const sides = useQuery({
    queryKey: ['sides', from, to],
    queryFn: async ({ signal }) => ({ consistency: await at(from, true, signal), revision: await at(to, true, signal) }),
    ...once,
  })
  if (sides.isPending) return <Loading rows={2} />
  if (sides.isError) return <Failure error={sides.error} what={t.what} retry={sides.refetch} />
  return <Comparison request={{ ...scope, ...sides.data }} />
}

const CountTable = ({ counts }: { counts: Counts[] }) => (
  <ScrollBox label={t.counts} low>
    <Table verticalSpacing={4} miw={520} maw={820}>
      <Table.Thead><Table.Tr><Table.Th scope="col">{t.permission}</Table.Th>{t.columns.map((c) => <Table.Th key={c} scope="col" ta="right">{c}</Table.Th>)}</Table.Tr></Table.Thead>
      <Table.Tbody>
        {counts.map((c) => (
          <Table.Tr key={c.name}>
            <Table.Td className="app-mono">{c.name}</Table.Td>
            {[c.gained, c.lost, c.unsure].map((n, i) => <Table.Td key={i} ta="right" {...(n > 0 ? { fw: 600 } : { c: 'dimmed' })}>{count(n)}</Table.Td>)}
            <Table.Td ta="right">{c.everybody ? <b>{t.everybody}</b> : `${c.atLeast ? '≥ ' : ''}${count(c.subjects)}`}</Table.Td>
            <Table.Td ta="right">{count(c.resources)}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  </ScrollBox>
)
