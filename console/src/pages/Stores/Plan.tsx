import { Alert, Badge, Group, Stack, Text } from '@mantine/core'
import { useComparison } from '../../api/comparison'
import { Comparison } from '../../components/Comparison'
import { ScrollBox } from '../../components/ScrollBox'
import { texts } from '../../lib/texts'

const t = texts.stores.plan
const hues = { removed: 'red', changed: 'yellow', added: 'green' } as const

/** Plan shows how a model, given as JSON, differs from the newest, and who gains or loses access by it. */
export function Plan({ model, newest }: { model: string; newest: string }) {
  const request = { model, modelId: newest }
  const plan = useComparison(request).run?.main.summary?.modelPlan
  const changes = (['removed', 'changed', 'added'] as const).flatMap((kind) => (plan?.[kind] ?? []).map((name) => ({ kind, name })))
  return (
    <Stack gap="xs">
      {plan?.refusal && <Alert color="red" variant="light" py="xs" title={t.refused}>{plan.refusal}</Alert>}
      <Comparison request={request} />
      {plan && changes.length === 0 && <Text size="sm">{t.same}</Text>}
      {changes.length > 0 && (
        <ScrollBox label={t.changes} low>
          {changes.map(({ kind, name }) => <Group key={name} gap="xs" className="app-change"><Badge size="sm" variant="light" color={hues[kind]}>{t.kinds[kind]}</Badge><span className="app-mono">{name}</span></Group>)}
        </ScrollBox>
      )}
      <TupleCounts title={t.ignored} counts={plan?.ignoredTuples} />
      <TupleCounts title={t.revived} counts={plan?.revivedTuples} />
    </Stack>
  )
}

const TupleCounts = ({ title, counts = {} }: { title: string; counts: Record<string, string> | undefined }) => Object.keys(counts).length > 0 && (
  <Alert color="yellow" variant="light" py="xs" title={title}>
    {Object.entries(counts).map(([relation, n]) => <div key={relation}><span className="app-mono">{relation}</span>: {texts.stores.size(n)}</div>)}
  </Alert>
)
