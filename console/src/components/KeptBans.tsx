import { Alert, Stack, Text } from '@mantine/core'
import type { ChangePlanJson } from '../api/gen/pemba/v1/change_plan_pb'
import { keptBansOf } from '../api/plans'
import { texts } from '../lib/texts'
import { Said } from './Said'

const t = texts.plan.keptBans
const listed = 5

/** KeptBans lists the matches of a delete that stay, because somebody would gain access without them. */
export function KeptBans({ of: plan, stage }: { of: ChangePlanJson; stage: 'planned' | 'written' }) {
  const total = keptBansOf(plan)
  if (total === 0) return null
  const first = (plan.keptBans?.examples ?? []).slice(0, listed)
  return (
    <Alert color="blue" variant="light" className="app-no-shrink app-wrap" title={t[stage](String(total))}>
      <Stack gap={4}>
        <Text size="sm">{t.why}</Text>
        {first.map((r, i) => (
          <Said key={i} of={r} />
        ))}
        {total > first.length && <Text size="sm">{texts.changes.moreUpdates(total - first.length)}</Text>}
      </Stack>
    </Alert>
  )
}
