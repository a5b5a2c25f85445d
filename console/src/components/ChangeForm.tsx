import { useEffect, useRef, type ReactNode } from 'react'
import { Alert, Button, Checkbox, Stack, Text, TextInput } from '@mantine/core'
import { isApiError, isDeclined, isIncomplete } from '../api/errors'
import { causeOf } from '../api/messages'
import { allowances, keptBansOf, mayLift, type Allowance, type PlannedChange } from '../api/plans'
import { texts } from '../lib/texts'
import { useFollowing } from '../lib/useFollowing'
import { Comparison } from './Comparison'
import { Gains, useGains, type Gainer } from './Comparison/Gains'
import { DialogButtons } from './DialogButtons'
import { DialogForm } from './DialogForm'
import { Failure } from './Failure'
import { KeptBans } from './KeptBans'
import { ButtonLink } from './links'
import { Loading } from './Loading'
import { useShown } from './useDecoder'

const t = texts.plan

/** remedies are the allowances with which a change can proceed after an error. */
const remedies: Record<string, Allowance> = {
  WOULD_GRANT: 'gain',
  NOT_COMPARED: 'gain',
  NO_SAFE_ORDER: 'suspend',
  kept_grant: 'gain',
  undeclared_ban: 'remaining',
  other_stores: 'remaining',
}

type Props = {
  change: PlannedChange
  action: string
  /** children are the input, and summary describes its plan. */
  children?: ReactNode
  summary?: ReactNode
  /** failure replaces the usual display of the error, and result the whole form. */
  failure?: ReactNode
  result?: ReactNode
  danger?: boolean
  dirty?: boolean
  disabled?: boolean
  stoppable?: boolean
  /** typed is set if the input says all that is written. A confirmation may then precede the review, and holds unless that warns. */
  typed?: boolean
  /** onSubmit shows the faults of the input. */
  onSubmit?: () => void
  /** onBan is set for a delete that names no relation, and so is not meant to lift a ban. */
  onBan?: (gainer: Gainer) => void
  onWritten?: () => void
  onClose: () => void
}

/** focus keeps the keyboard in the dialog, and away from a button that would now confirm something else. */
const focus = (element: HTMLElement | null) => element?.focus()

/** ChangeForm reviews a change of relationships, asks for a reason and a confirmation, and shows why it has not succeeded. */
export function ChangeForm(p: Props) {
  const { change, action, onClose, onWritten = onClose } = p
  const { plan: planned, allowed, writing } = change
  const { gains, gainer: example, running } = useGains(planned)
  const plan = planned?.plan ?? {}
  const error = change.error ?? change.planError
  // A revocation waits for no comparison. Stop ends the wait for any other change.
  const reviewed = !!planned && !(running && (mayLift(plan) || (!p.typed && Number(plan.added ?? 0) > 0)))
  const warns = mayLift(plan) && gains?.length !== 0
  const needsGain = planned?.needsGain ?? (!!p.onBan && mayLift(plan) && !!gains?.length)
  // The allowance would also delete the bans that a plan keeps, so the gain of such a plan is only confirmed here.
  const keepsBans = keptBansOf(plan) > 0
  const [accepted, setAccepted] = useFollowing(JSON.stringify([change.id, plan.digest, keptBansOf(plan)]), false)
  const ready = reviewed && !p.disabled && (!needsGain || accepted || allowed.includes('gain') || allowed.includes('bans'))
  const offers = (a: Allowance) => {
    if (allowed.includes(a)) return true
    if (a === 'bans') return keepsBans
    if (a === 'gain' && (keepsBans || allowed.includes('bans'))) return false
    return remedies[causeOf(error)] === a || (a === 'gain' && needsGain)
  }
  const offered = (Object.keys(allowances) as Allowance[]).filter(offers)
  const { subject, resource = '' } = causeOf(error) === 'lifted_ban' && isApiError(error) ? error.metadata : {}
  const gainer = p.onBan && (subject ? { subject, resource } : example)
  const shown = useShown(gainer ? [gainer.subject] : [])
  const incomplete = !planned && !change.planning && !change.planError
  const early = useRef('') // the input that was confirmed before its review
  useEffect(() => {
    if (early.current === change.id && !ready && !change.planError) return
    if (early.current === change.id && ready && !warns) change.confirm(onWritten)
    early.current = ''
  })
  const submit = () => {
    p.onSubmit?.()
    if (change.planError) change.replan()
    if (ready) change.confirm(onWritten)
    else if (p.typed && !incomplete) early.current = change.id
  }
  if (p.result) {
    return (
      <Stack gap="sm">
        {p.result}
        <DialogButtons>
          <Button ref={focus} onClick={onClose}>
            {texts.common.close}
          </Button>
        </DialogButtons>
      </Stack>
    )
  }
  const stops = p.stoppable && writing
  const refused = isDeclined(change.error) && !isIncomplete(change.error)
  return (
    <DialogForm
      action={action}
      cautious
      danger={p.danger}
      dirty={!!p.dirty}
      busy={writing}
      ready={ready || !!p.typed || (incomplete && !!p.onSubmit)}
      onSubmit={submit}
      cancel={stops ? texts.common.stop : texts.common.cancel}
      onCancel={stops ? change.stop : onClose}
      summary={
        // The reason is part of the write, so a repetition must have the same.
        <TextInput
          label={t.reason}
          maxLength={500}
          readOnly={writing || change.uncertain}
          onChange={(e) => change.setReason(e.target.value)}
        />
      }
    >
      {p.children}
      {change.changed && (
        <Alert ref={focus} tabIndex={-1} color="yellow" variant="light" title={t.changed}>
          {t.changedHint}
        </Alert>
      )}
      {change.error && (p.failure ?? <Failure error={change.error} what={action} />)}
      {change.uncertain && <Text size="sm">{t.uncertain(action)}</Text>}
      {change.planning && <Loading rows={2} label={t.planning} />}
      {change.planError && <Failure error={change.planError} what={t.planning} retry={offered.length > 0 ? undefined : change.replan} />}
      {causeOf(error) === 'other_stores' && (
        <ButtonLink to="/workbench/stores" variant="default" w="fit-content">
          {t.openStores}
        </ButtonLink>
      )}
      <KeptBans of={plan} stage="planned" />
      {planned && !refused && <Gains of={planned} stage="planned" />}
      {gainer && (
        <Button variant="default" w="fit-content" maw="100%" disabled={writing} onClick={() => p.onBan?.(gainer)}>
          {t.ban(shown(gainer.subject))}
        </Button>
      )}
      {needsGain && keepsBans && (
        <Checkbox
          label={t.allow.gain.label}
          description={t.keepsBans}
          checked={accepted}
          disabled={writing}
          onChange={(e) => setAccepted(e.target.checked)}
        />
      )}
      {offered.map((a) => (
        <Checkbox
          key={a}
          {...t.allow[a]}
          checked={allowed.includes(a)}
          disabled={writing}
          onChange={(e) => change.setAllowed(e.target.checked ? [...allowed, a] : allowed.filter((other) => other !== a))}
        />
      ))}
      {p.summary}
      {planned?.compared && !refused && <Comparison request={planned.compared} />}
    </DialogForm>
  )
}
