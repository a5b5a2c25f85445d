import { useMemo, useState } from 'react'
import { Alert, Button, FileButton, List, SegmentedControl, Text, Textarea } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useMutation } from '@tanstack/react-query'
import { planImport, runImport, type Input, type PlannedImport } from '../../api/imports'
import { comparisonOf, usePlannedChange, type Outcome } from '../../api/plans'
import { announce } from '../../components/Announcer'
import { Coded } from '../../components/Coded'
import { Comparison } from '../../components/Comparison'
import { Gains } from '../../components/Comparison/Gains'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { Partial } from '../../components/Outcome'
import { PlanStatus, PlanSummary } from '../../components/Plan'
import { count } from '../../lib/format'
import { readLines, type Fault } from '../../lib/importer'
import { readText } from '../../lib/textFile'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

const t = texts.relationships
const shown = 10

/** Skipped lists the first lines that will not be imported. */
function Skipped({ title, faults }: { title: string; faults: Fault[] }) {
  if (faults.length === 0) return null
  return (
    <Alert color="yellow" title={title} style={{ overflowWrap: 'anywhere' }}>
      <List size="sm">{faults.slice(0, shown).map((f) => <List.Item key={f.item}><span className="app-mono">{f.item}</span>: <Coded>{f.reason}</Coded></List.Item>)}</List>
    </Alert>
  )
}

/** Import writes relationships from a file or a text, and keeps what is refused. */
export function Import({ onOutcome, onDone }: { onOutcome: (o: Outcome) => void; onDone: () => void }) {
  const [text, setText] = useState('')
  const [mode, setMode] = useState<Input['mode']>('touch')
  const [previewing, setPreviewing] = useFollowing(text, false)
  const [settled] = useDebouncedValue(text, 400)
  const { lines, faults } = useMemo(() => readLines(text), [text])
  const change = usePlannedChange({
    key: ['import', mode, text],
    plan: settled === text && lines.length > 0 ? (signal) => planImport({ lines, mode }, signal) : undefined,
    write: async (confirmed: PlannedImport, signal) => {
      const { result, outcome } = await runImport({ lines, mode }, confirmed, signal)
      if (outcome) onOutcome(outcome)
      announce(t.imported(count(result.done), count(lines.length)))
      return { done: result.done, failed: [...result.failed, ...faults] }
    },
  })
  const { plan: planned, writing, result } = change
  // The button counts lines, as the result does. The plan counts a repeated line once.
  const action = planned ? t.importRun(count(lines.length - planned.refused.length)) : t.import
  const opening = useMutation({ mutationFn: (file: File) => readText(file) })
  const edit = (value: string) => {
    opening.reset()
    setText(value)
    change.reset()
  }
  const chooseMode = (value: string) => {
    setMode(value as Input['mode'])
    change.reset()
  }
  return (
    <DialogForm onSubmit={() => change.confirm()} onCancel={writing ? change.stop : onDone} cancel={writing ? texts.common.stop : texts.common.close}
      action={action} dirty={text.trim() !== '' && !result} busy={writing} ready={change.ready}
      aside={<Button variant="subtle" disabled={writing || lines.length === 0 || !!result} onClick={() => setPreviewing(true)}>{texts.comparison.preview}</Button>}>
      <div>
        <Text size="sm"><Coded>{t.importHint}</Coded></Text>
        <Text size="sm" mt={4}><Coded>{t.importOther}</Coded></Text>
      </div>
      <FileButton onChange={(f) => { if (f) opening.mutate(f, { onSuccess: edit }) }} disabled={writing} accept=".txt,.zed,text/plain">
        {(props) => <Button {...props} disabled={writing} variant="default" w="fit-content">{t.importFile}</Button>}
      </FileButton>
      {opening.isError && <Failure error={opening.error} what={t.import} />}
      <Textarea label={t.importText} value={text} readOnly={writing} onChange={(e) => edit(e.currentTarget.value)} rows={8} classNames={{ input: 'app-mono' }} spellCheck={false} data-autofocus />
      <SegmentedControl aria-label={t.importMode} value={mode} readOnly={writing} onChange={chooseMode} data={[{ value: 'touch', label: t.importReplace }, { value: 'create', label: t.importKeep }]} orientation="vertical" fullWidth classNames={{ label: 'app-wrap' }} />
      {!result && <Skipped title={t.importFaults(count(faults.length))} faults={faults} />}
      {planned && <Skipped title={t.importRefused(planned.refused.length)} faults={planned.refused} />}
      <PlanStatus of={change} />
      {planned && <Gains of={planned} stage="planned" />}
      {planned && <PlanSummary of={planned.plan} />}
      {planned && previewing && <Comparison request={comparisonOf(planned)} />}
      {change.error && <Failure error={change.error} what={t.import} />}
      {result && (result.failed.length > 0 ? <Partial done={result.done} failed={result.failed} name="refused.tsv" /> : <Alert color="green" title={t.importDone(count(result.done))} role="status" />)}
    </DialogForm>
  )
}
