import { Alert, Stack, Text } from '@mantine/core'
import { needsAllowGain } from '../api/gain'
import type { ChangePlanJson } from '../api/gen/pemba/v1/change_plan_pb'
import { sizeOf, type PlannedChange } from '../api/plans'
import { texts } from '../lib/texts'
import { Failure } from './Failure'
import { Loading } from './Loading'
import { Updates } from './Updates'

const t = texts.plan

/** reveal takes the focus from the button, which would now confirm another plan. */
const reveal = (notice: HTMLElement | null) => notice?.focus()

/** PlanStatus precedes a plan. It says that the plan is being made, has failed, or has replaced the confirmed one. */
export function PlanStatus<Plan, Result>({ of: change, what = t.planning }: { of: PlannedChange<Plan, Result>; what?: string }) {
  return (
    <>
      {change.changed && (
        <Alert ref={reveal} tabIndex={-1} color="yellow" variant="light" title={t.changed}>
          {t.changedHint}
        </Alert>
      )}
      {change.planning && <Loading rows={2} label={what} />}
      {change.planError && (
        <Failure error={change.planError} what={what} retry={needsAllowGain(change.planError) ? undefined : change.replan} />
      )}
    </>
  )
}

/** PlanSummary has the counts of a plan, and the first examples of each kind of update. */
export function PlanSummary({ of: plan, examples = 3 }: { of: ChangePlanJson; examples?: number }) {
  const total = sizeOf(plan)
  const all = plan.examples ?? []
  const first = all.filter((u) => all.filter((other) => other.operation === u.operation).indexOf(u) < examples)
  const counted = (['added', 'changed', 'deleted', 'unchanged'] as const).filter((field) => Number(plan[field] ?? 0) > 0)
  return (
    <Stack gap="xs">
      <Text size="sm" fw={600} role="status">
        {total === 0 ? t.nothing : counted.map((field) => t.counts[field](plan[field] ?? '0')).join(' ')}
      </Text>
      {total > 0 && <Updates first={first} total={total} planned />}
    </Stack>
  )
}
