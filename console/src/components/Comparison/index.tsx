import { useState } from 'react'
import { Alert, Button, Group, Loader, Progress, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { differs, once, useComparison, type Run } from '../../api/comparison'
import { isDeclined } from '../../api/errors'
import type { CompareAccessRequestJson } from '../../api/gen/pemba/v1/access_service_pb'
import { withoutOptions } from '../../api/messages'
import { PortalNames } from '../../api/portal/names'
import { at } from '../../api/revisions'
import { texts } from '../../lib/texts'
import { Failure } from '../Failure'
import { Loading } from '../Loading'
import { Differences } from './Differences'
import { Verdict } from './Verdict'

const t = texts.comparison
const fewRelated = 2

/** Comparison shows who gains or loses access. Only a complete one says that nobody does. */
export function Comparison({ request, schemaVersion }: { request: CompareAccessRequestJson; schemaVersion?: string }) {
  const { run, running, complete, error, stop, again } = useComparison(request, schemaVersion)
  const summary = run?.main.summary
  const related = run?.related.filter((r) => differs(r) && !r.repeats) ?? []
  const found = !!run && differs(run.main)
  return (
    <Stack gap="xs" mt="xs" role="group" aria-label={t.title} aria-busy={running}>
      <Group justify="space-between" gap="xs" wrap="nowrap" align="flex-start">
        <Text size="sm" c="dimmed">{request.revision ? t.title : t.proposed(summary?.beforeRevision)}</Text>
        <Button size="compact-sm" variant="default" className="app-no-shrink" onClick={running ? stop : () => again()}>{running ? texts.common.stop : t.again}</Button>
      </Group>
      {running && <Running run={run} />}
      {!running && !complete && !isDeclined(error) && <Alert color="yellow" variant="light" title={t.incomplete}>{summary?.limit && withoutOptions(summary.limit)} {t.incompleteHint}</Alert>}
      {!running && error && <Failure error={error} what={t.what} />}
      {found && <Differences result={run.main} />}
      <PortalNames value={false}><RelatedList all={related} /></PortalNames>
      <div aria-live="polite">{!running && run && summary && <Verdict run={run} same={complete && !found && related.length === 0} onAllRelations={() => again(true)} />}</div>
    </Stack>
  )
}

function Running({ run }: { run: Run | undefined }) {
  const related = run?.main.summary?.complete ? run.related.find((r) => !r.summary?.complete && !r.failure) : undefined
  const { examined = 0, total = 0 } = related ?? run?.main ?? {}
  return (
    <div>
      <Progress value={total && (100 * examined) / total} aria-label={t.what} />
      <Group gap="xs" wrap="nowrap" mt={4}><Loader size="xs" /><Text size="sm" className="app-wrap">{t.progress(related && t.related(related.of), examined, total)}</Text></Group>
    </div>
  )
}

function RelatedList({ all }: { all: Run['related'] }) {
  const [limit, setLimit] = useState(fewRelated)
  return (
    <>
      {all.slice(0, limit).map((r) => (
        <div key={`${r.of.storeId} ${r.of.modelId}`} role="group" aria-label={t.related(r.of)}>
          <Text size="sm" fw={600} className="app-wrap">{t.within(t.related(r.of))}</Text>
          <Differences result={r} />
        </div>
      ))}
      {all.length > limit && <div><Button size="compact-sm" variant="subtle" onClick={() => setLimit(Infinity)}>{t.moreRelated(all.length - limit)}</Button></div>}
    </>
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
