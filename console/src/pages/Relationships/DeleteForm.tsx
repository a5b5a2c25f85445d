import type { ReactNode } from 'react'
import { comparisonOf, sizeOf, type PlannedDelete } from '../../api/plans'
import { AllowGain } from '../../components/AllowGain'
import { Comparison } from '../../components/Comparison'
import { Gains } from '../../components/Comparison/Gains'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { KeptBans } from '../../components/KeptBans'
import { PlanStatus, PlanSummary } from '../../components/Plan'
import { texts } from '../../lib/texts'

type Props = {
  change: PlannedDelete
  /** what names the delete in an error. */
  what: string
  examples?: number
  stoppable?: boolean
  /** onInvalid, if it is set, replaces the confirmation, because the input cannot be planned. */
  onInvalid?: () => void
  onDone: () => void
  children?: ReactNode
}

/** DeleteForm shows the plan of a delete and its effect on access, and asks for confirmation. */
export function DeleteForm({ change, what, examples, stoppable, onInvalid, onDone, children }: Props) {
  const planned = change.plan
  const stops = stoppable && change.writing
  return (
    <DialogForm
      danger
      action={texts.relationships.delete}
      dirty={false}
      busy={change.writing}
      ready={change.ready || !!onInvalid}
      onSubmit={onInvalid ?? (() => change.confirm(onDone))}
      cancel={stops ? texts.common.stop : texts.common.cancel}
      onCancel={stops ? change.stop : onDone}
    >
      {children}
      <PlanStatus of={change} />
      {planned && <KeptBans of={planned.plan} stage="planned" />}
      <AllowGain of={change} />
      {planned && <Gains of={planned} stage="planned" />}
      {planned && <PlanSummary of={planned.plan} examples={examples} />}
      {planned && sizeOf(planned.plan) > 0 && <Comparison request={comparisonOf(planned)} />}
      {change.error && <Failure error={change.error} what={what} />}
    </DialogForm>
  )
}
