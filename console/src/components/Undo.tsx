import { useState } from 'react'
import { Alert, Button, Group, Progress, Stack, Text } from '@mantine/core'
import type { PlanUndoResponseJson, UndoSelectionJson, UndoSummaryJson } from '../api/gen/pemba/v1/change_service_pb'
import { useUndo } from '../api/undo'
import { offersIneffective, type ConflictGroup, type WiderUndo } from '../api/undoConflicts'
import { texts } from '../lib/texts'
import { Comparison } from './Comparison'
import { Dialog } from './Dialog'
import { DialogButtons } from './DialogButtons'
import { Failure } from './Failure'
import { PlanStatus } from './Plan'
import { IncludeLater, Overrides, UndoConflicts } from './UndoConflicts'
import { UndoExtent, UnsafePart } from './UndoExtent'
import { UndoLeavers } from './UndoLeavers'
import { Updates } from './Updates'
import { WriteButton } from './WriteButton'

const t = texts.changes.undo
const few = 3 // updates that are listed, to leave room for the comparison
const writes = ['restored', 'reverted', 'deleted'] as const
const updatesOf = (s: UndoSummaryJson | undefined): number => writes.reduce((n, field) => n + Number(s?.[field] ?? 0), 0)

type Select = (selection: UndoSelectionJson) => void

type Props = {
  selection: UndoSelectionJson
  /** indivisible is set if the user has chosen a change, and none of its revisions in particular. */
  indivisible?: boolean
  onClose: (undone: boolean) => void
}

/** Undo shows what undoing some changes would do, asks, and reports the outcome. */
export function Undo({ selection: initial, indivisible = false, onClose }: Props) {
  const [selection, setSelection] = useState(initial)
  const { undo, progress } = useUndo(selection)
  const select: Select = (next) => {
    undo.reset()
    setSelection(next)
  }
  const [later, setLater] = useState<{ before: UndoSelectionJson['revisions']; overrides: ConflictGroup[]; original: UndoSummaryJson }>()
  const includeLater = (wider: WiderUndo) => {
    const overrides = [...(later?.overrides ?? []), ...wider.overrides]
    setLater({ before: later?.before ?? selection.revisions, overrides, original: wider.original })
    select(wider.selection)
  }
  const keepLater = () => {
    select({ ...selection, revisions: later?.before })
    setLater(undefined)
  }
  const { plan, result } = undo
  const asking = !undo.writing && !result
  const total = updatesOf(plan?.summary)
  const partly = Number(result?.conflicted ?? 0) > 0
  const skippedOutcome = updatesOf(result) > 0 ? t.partly : t.notUndone
  const summary = asking ? plan?.summary : result
  const offersOther = summary?.unsafe?.safeSelection || (asking && summary && offersIneffective(summary))
  const [written, setWritten] = useState(false) // outlasts the result, which a wider selection resets
  const close = () => onClose(written || !!result)
  return (
    <Dialog opened onClose={undo.writing ? undefined : close} title={t.title} size="xl">
      <Stack gap="sm">
        <PlanStatus of={undo} what={t.planning} />
        {asking && <Choices selection={selection} onSelect={select} />}
        {asking && later && <Overrides of={later.overrides} onKeep={keepLater} />}
        {asking && plan?.summary?.unsafe && <UnsafePart of={plan.summary.unsafe} onSelect={select} />}
        {asking && !undo.planning && !indivisible && <UndoExtent plan={plan} selection={selection} initial={initial} onSelect={select} />}
        {asking && plan && <Plan plan={plan} selection={selection} onSelect={select} />}
        {undo.writing && <div><Progress value={total && (100 * updatesOf(progress?.summary)) / total} aria-label={t.action} /><Text size="sm" mt={4}>{t.remaining(progress?.remaining ?? String(total))}</Text></div>}
        {undo.error && <><Failure error={undo.error} what={t.action} /><Text size="sm">{t.resume}</Text></>}
        {result && <Alert color={partly ? 'yellow' : 'green'} variant="light" title={partly ? skippedOutcome : t.done} />}
        {result?.unsafe && <UnsafePart of={result.unsafe} onSelect={select} />}
        {result && <><Summary of={result} done /><UndoLeavers of={result} /></>}
        {summary && !offersOther && <IncludeLater summary={summary} original={later?.original ?? summary} selection={selection} onFound={includeLater} />}
        <DialogButtons>
          {!result && <Button variant="default" data-autofocus disabled={undo.writing} onClick={close}>{texts.common.cancel}</Button>}
          {result
            ? <Button ref={focus} onClick={close}>{texts.common.close}</Button>
            : <WriteButton disabled={total === 0 && (!plan?.onlyRecords || !!plan.summary?.unsafe)} loading={undo.writing} onClick={() => undo.confirm(() => setWritten(true))}>{plan?.onlyRecords && !plan.summary?.unsafe ? t.record : t.action}</WriteButton>}
        </DialogButtons>
      </Stack>
    </Dialog>
  )
}

/** focus keeps the keyboard in the dialog when its focused button is replaced. */
const focus = (button: HTMLButtonElement | null) => button?.focus()

/** Choices lists what the user has added to the selection, with a way back. */
function Choices({ selection, onSelect }: { selection: UndoSelectionJson; onSelect: Select }) {
  const { includedSubjects = [] } = selection
  return (
    <>
      {includedSubjects.length > 0 && <Choice text={t.includedSubjects(includedSubjects)} action={t.skipLeavers} onClick={() => onSelect({ ...selection, includedSubjects: [] })} />}
      {selection.ineffective && <Choice text={t.ineffectiveIncluded} action={t.keepIneffective} onClick={() => onSelect({ ...selection, ineffective: false })} />}
    </>
  )
}

const Choice = ({ text, action, onClick }: { text: string; action: string; onClick: () => void }) => (
  <Group justify="space-between" gap="xs">
    <Text size="sm">{text}</Text>
    <Button variant="default" size="xs" onClick={onClick}>{action}</Button>
  </Group>
)

function Plan({ plan, selection, onSelect }: { plan: PlanUndoResponseJson; selection: UndoSelectionJson; onSelect: Select }) {
  const summary = plan.summary ?? {}
  const total = updatesOf(summary)
  const include = (subject: string) => onSelect({ ...selection, includedSubjects: [...(selection.includedSubjects ?? []), subject] })
  return (
    <>
      {total === 0 && !summary.unsafe && <Text size="sm" fw={600}>{Number(summary.conflicted ?? 0) > 0 ? t.allSkipped : t.nothing}</Text>}
      {offersIneffective(summary) && <Choice text={t.ineffective} action={t.selectIneffective} onClick={() => onSelect({ ...selection, ineffective: true })} />}
      <Summary of={summary} />
      <UndoLeavers of={summary} onInclude={include} />
      {plan.onlyRecords && !summary.unsafe && <Text size="sm">{t.onlyRecords}</Text>}
      {total > 0 && (
        <>
          <Updates first={plan.examples?.slice(0, few) ?? []} total={total} planned />
          {selection.filter && <Text size="sm">{t.filtered}</Text>}
          {/* The token makes a new plan start a new comparison. */}
          <Comparison request={{ undo: selection, consistency: { atLeastAsFresh: plan.readAt } }} />
        </>
      )}
    </>
  )
}

function Summary({ of: s, done = false }: { of: UndoSummaryJson; done?: boolean }) {
  const words = { ...(done ? t.written : t.planned), unchanged: t.unchanged, expired: t.expired, excluded: t.excluded }
  return (
    <>
      <UndoConflicts of={s} />
      <div>{(['unchanged', 'expired', 'excluded', ...writes] as const).map((field) => Number(s[field] ?? 0) > 0 && <Text key={field} size="sm">{words[field](s[field] ?? '0')}</Text>)}</div>
      {Number(s.inheritedBans ?? 0) > 0 && <Text size="sm">{t.inheritedBans(s.inheritedBans ?? '0')}</Text>}
      {s.unfinishedUndos?.map((revisions) => <Alert key={revisions} color="yellow" variant="light">{t.unfinishedUndo(revisions)}</Alert>)}
      {s.expiredUndos?.map((revisions) => <Alert key={revisions} color="yellow" variant="light">{t.expiredUndo(revisions)}</Alert>)}
    </>
  )
}
