import { Checkbox } from '@mantine/core'
import { needsAllowGain } from '../api/gain'
import { keptBansOf, type PlannedDelete } from '../api/plans'
import { texts } from '../lib/texts'

/** AllowGain offers to plan a delete again without the server's protection, once that has refused it or kept a ban. */
export function AllowGain({ of: change }: { of: PlannedDelete }) {
  const refused = needsAllowGain(change.planError) || needsAllowGain(change.error)
  const keeps = !!change.plan && keptBansOf(change.plan.plan) > 0
  if (!change.gain.allowed && !refused && !keeps) return null
  const choose = (allowed: boolean) => {
    change.reset()
    change.gain.allow(allowed)
  }
  return (
    <Checkbox
      label={texts.plan.allowGain}
      description={texts.plan.allowGainHint}
      checked={change.gain.allowed}
      disabled={change.writing}
      onChange={(e) => choose(e.currentTarget.checked)}
    />
  )
}
