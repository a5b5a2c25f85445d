import { useMemo, useState } from 'react'
import { Alert, Button, FileButton, List, SegmentedControl, Text, Textarea } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { importLines, useWrite, type Outcome } from '../../api/writes'
import { ChangeForm } from '../../components/ChangeForm'
import { Coded } from '../../components/Coded'
import { Failure } from '../../components/Failure'
import { Partial } from '../../components/Outcome'
import { PlanSummary } from '../../components/Plan'
import { count } from '../../lib/format'
import { readLines, refusals, type Fault } from '../../lib/importer'
import { readText } from '../../lib/textFile'
import { texts } from '../../lib/texts'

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
export function Import({ onOutcome, onClose }: { onOutcome: (o: Outcome) => void; onClose: () => void }) {
  const [text, setText] = useState('')
  const [mode, setMode] = useState<'touch' | 'create'>('touch')
  const { lines, faults } = useMemo(() => readLines(text), [text])
  const change = useWrite(lines.length > 0 ? importLines(lines, mode) : undefined, onOutcome)
  const { plan: planned, writing } = change
  const refused = refusals(lines.map((l) => `${l.number}: ${l.text}`), planned?.refused)
  const { done, failed = [] } = change.result?.imported ?? {}
  const opening = useMutation({ mutationFn: (file: File) => readText(file) })
  const edit = (value: string) => {
    opening.reset()
    setText(value)
  }
  const result = done !== undefined && (failed.length + faults.length > 0
    ? <Partial done={done} failed={[...failed, ...faults]} name="refused.tsv" />
    : <Alert color="green" title={t.importDone(count(done))} role="status" />)
  // The button counts lines, as the result does. The plan counts a repeated line once.
  return (
    <ChangeForm change={change} action={planned ? t.importRun(count(lines.length - refused.length)) : t.import} dirty={text.trim() !== ''} stoppable
      summary={<PlanSummary of={planned} />} result={result} onWritten={() => undefined} onClose={onClose}>
      <div>
        <Text size="sm"><Coded>{t.importHint}</Coded></Text>
        <Text size="sm" mt={4}><Coded>{t.importOther}</Coded></Text>
      </div>
      <FileButton onChange={(f) => { if (f) opening.mutate(f, { onSuccess: edit }) }} disabled={writing} accept=".txt,.zed,text/plain">
        {(props) => <Button {...props} disabled={writing} variant="default" w="fit-content">{t.importFile}</Button>}
      </FileButton>
      {opening.isError && <Failure error={opening.error} what={t.import} />}
      <Textarea label={t.importText} value={text} readOnly={writing} onChange={(e) => edit(e.currentTarget.value)} rows={8} classNames={{ input: 'app-mono' }} spellCheck={false} data-autofocus />
      <SegmentedControl aria-label={t.importMode} value={mode} readOnly={writing} onChange={setMode} data={[{ value: 'touch', label: t.importReplace }, { value: 'create', label: t.importKeep }]} orientation="vertical" fullWidth classNames={{ label: 'app-wrap' }} />
      <Skipped title={t.importFaults(count(faults.length))} faults={faults} />
      <Skipped title={t.importRefused(refused.length)} faults={refused} />
    </ChangeForm>
  )
}
