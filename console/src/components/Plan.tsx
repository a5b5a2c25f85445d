import { use } from 'react'
import { Stack, Text } from '@mantine/core'
import { InStore } from '../api/inStore'
import { sizeOf, type Planned } from '../api/plans'
import { plural } from '../lib/format'
import { texts } from '../lib/texts'
import { Updates } from './Updates'

const t = texts.plan

/** PlanSummary has the counts of a plan, if there is one, and the first examples of each kind of update. */
export function PlanSummary({ of: planned, examples = 3 }: { of: Planned | undefined; examples?: number }) {
  const noun = use(InStore) ? 'tuple' : 'relationship'
  if (!planned?.plan.digest) return null
  const { plan } = planned
  const total = sizeOf(plan)
  const all = plan.examples ?? []
  const first = all.filter((u) => all.filter((other) => other.operation === u.operation).indexOf(u) < examples)
  const counted = (['added', 'changed', 'deleted', 'unchanged'] as const).filter((field) => Number(plan[field] ?? 0) > 0)
  return (
    <Stack gap="xs">
      <Text size="sm" fw={600} role="status">
        {total === 0 ? t.nothing(noun) : counted.map((field) => `${plural(plan[field] ?? 0, noun)} ${t.counts[field]}`).join(' ')}
      </Text>
      {total > 0 && <Updates first={first} total={total} planned />}
    </Stack>
  )
}
