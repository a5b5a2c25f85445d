import { useState } from 'react'
import { Alert, Button, Group, Progress, Text } from '@mantine/core'
import type { PlanUndoResponseJson, UndoSelectionJson, UndoSummaryJson } from '../api/gen/pemba/v1/change_service_pb'
import { undoCounts, updatesOf, useUndo } from '../api/undo'
import { offersIneffective, type ConflictGroup, type WiderUndo } from '../api/undoConflicts'
import { texts } from '../lib/texts'
import { ChangeForm } from './ChangeForm'
import { Dialog } from './Dialog'
import { IncludeLater, Overrides, UndoConflicts } from './UndoConflicts'
import { UndoExtent, UnsafePart } from './UndoExtent'
import { UndoLeavers } from './UndoLeavers'
import { Updates } from './Updates'

const t = texts.changes.undo
const few = 3 // updates that are listed, to leave room for the comparison

type Select = (selection: UndoSelectionJson) => void

type Props = {
  selection: UndoSelectionJson
  /** indivisible is set if the user has chosen a change, and none of its revisions in particular. */
  indivisible?: boolean
  onClose: (undone: boolean) => void
}

/** Undo shows what undoing some changes would do, asks, and reports the outcome. */
export function Undo({ selection: initial, indivisible = false, onClose }: Props) {
  const [selection, select] = useState(initial)
  const { undo, progress } = useUndo(selection)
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
  const close = undo.writing ? undefined : () => onClose(written || !!result)
  const wider = summary && !offersOther && <IncludeLater summary={summary} original={later?.original ?? summary} selection={selection} onFound={includeLater} />
  const records = plan?.onlyRecords && !plan.summary?.unsafe
  return (
    <Dialog opened onClose={close} title={t.title} size="xl">
      <ChangeForm change={undo} action={records ? t.record : t.action} disabled={total === 0 && !records} onWritten={() => setWritten(true)} onClose={() => close?.()}
        summary={<>{asking && plan && <Plan plan={plan} selection={selection} onSelect={select} />}{wider}</>}
        result={result && (
          <>
            <Alert color={partly ? 'yellow' : 'green'} variant="light" title={partly ? skippedOutcome : t.done} />
            {result.unsafe && <UnsafePart of={result.unsafe} onSelect={select} />}
            <Summary of={result} done />
            <UndoLeavers of={result} />
            {wider}
          </>
        )}>
        {asking && <Choices selection={selection} onSelect={select} />}
        {asking && later && <Overrides of={later.overrides} onKeep={keepLater} />}
        {asking && plan?.summary?.unsafe && <UnsafePart of={plan.summary.unsafe} onSelect={select} />}
        {asking && !undo.planning && !indivisible && <UndoExtent plan={plan} selection={selection} initial={initial} onSelect={select} />}
        {undo.writing && <div><Progress value={total && (100 * updatesOf(progress?.summary)) / total} aria-label={t.action} /><Text size="sm" mt={4}>{t.remaining(progress?.remaining ?? String(total))}</Text></div>}
        {undo.error && progress && <Text size="sm">{t.resume}</Text>}
      </ChangeForm>
    </Dialog>
  )
}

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
      <div>{(['unchanged', 'expired', 'excluded', ...undoCounts] as const).map((field) => Number(s[field] ?? 0) > 0 && <Text key={field} size="sm">{words[field](s[field] ?? '0')}</Text>)}</div>
      {Number(s.inheritedBans ?? 0) > 0 && <Text size="sm">{t.inheritedBans(s.inheritedBans ?? '0')}</Text>}
      {s.unfinishedUndos?.map((revisions) => <Alert key={revisions} color="yellow" variant="light">{t.unfinishedUndo(revisions)}</Alert>)}
      {s.expiredUndos?.map((revisions) => <Alert key={revisions} color="yellow" variant="light">{t.expiredUndo(revisions)}</Alert>)}
    </>
  )
}
