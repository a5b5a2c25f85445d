import { useEffect, useMemo, useRef, useState } from 'react'
import { Alert, Button, FileButton, List, SegmentedControl, Text, Textarea } from '@mantine/core'
import { importUpdates, update, useForget } from '../../api/relationships'
import { announce } from '../../components/Announcer'
import { Comparison } from '../../components/Comparison'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { Partial } from '../../components/Outcome'
import { count } from '../../lib/format'
import { imported, readLines, type Imported } from '../../lib/importer'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

const t = texts.relationships
const shown = 10

/** Import writes relationships from a file or a text, and keeps what is refused. */
export function Import({ onDone }: { onDone: () => void }) {
  const forget = useForget()
  const [text, setText] = useState('')
  const [mode, setMode] = useState<'touch' | 'create'>('touch')
  const [running, setRunning] = useState(false)
  const [error, setError] = useState<unknown>()
  const [result, setResult] = useState<Imported>()
  const [previewing, setPreviewing] = useFollowing(text, false)
  const stop = useRef<AbortController>(null)
  const { lines, faults } = useMemo(() => readLines(text), [text])
  useEffect(() => () => stop.current?.abort(), []) // nobody looks any more
  const run = async () => {
    stop.current = new AbortController()
    setRunning(true)
    setPreviewing(false)
    setResult(undefined)
    setError(undefined)
    try {
      const r = imported(lines.map((l) => l.text), await importUpdates(lines.map((l) => update(mode, l.relationship)), stop.current.signal))
      setResult({ done: r.done, failed: [...r.failed, ...faults] })
      announce(t.imported(count(r.done), count(lines.length)))
    } catch (e) {
      setError(e)
    }
    void forget()
    setRunning(false)
  }
  return (
    <DialogForm onSubmit={() => void run()} onCancel={() => (running ? stop.current?.abort(new Error(t.importStopped)) : onDone())} cancel={running ? texts.common.stop : texts.common.close}
      action={t.importRun(count(lines.length))} dirty={text.trim() !== '' && !result} busy={running} ready={lines.length > 0}
      aside={<Button variant="subtle" disabled={running || lines.length === 0} onClick={() => setPreviewing(true)}>{texts.comparison.preview}</Button>}>
      <Text size="sm" c="dimmed">{t.importHint}</Text>
      <FileButton onChange={(f) => { if (f) void f.text().then(setText) }} accept=".txt,.zed,text/plain">
        {(props) => <Button {...props} variant="default" w="fit-content">{t.importFile}</Button>}
      </FileButton>
      <Textarea label={t.importText} value={text} onChange={(e) => { setText(e.currentTarget.value); setResult(undefined) }} rows={8} classNames={{ input: 'app-mono' }} spellCheck={false} data-autofocus />
      <SegmentedControl aria-label={t.importMode} value={mode} onChange={(v) => setMode(v as 'touch' | 'create')} data={[{ value: 'touch', label: t.importReplace }, { value: 'create', label: t.importKeep }]} orientation="vertical" fullWidth classNames={{ label: 'app-wrap' }} />
      {faults.length > 0 && !result && (
        <Alert color="yellow" title={t.importFaults(count(faults.length))}>
          <List size="sm">{faults.slice(0, shown).map((f) => <List.Item key={f.item}><span className="app-mono">{f.item}</span>: {f.reason}</List.Item>)}</List>
        </Alert>
      )}
      {previewing && <Comparison request={{ write: { updates: lines.map((l) => update(mode, l.relationship)) } }} />}
      {error !== undefined && <Failure error={error} what={t.import} />}
      {result && (result.failed.length > 0 ? <Partial done={result.done} failed={result.failed} name="refused.tsv" /> : <Alert color="green" title={t.importDone(count(result.done))} role="status" />)}
    </DialogForm>
  )
}
