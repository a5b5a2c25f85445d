import { useMemo, useRef, useState } from 'react'
import { flushSync } from 'react-dom'
import { Alert, Badge, Button, Group, Paper, Stack, Text } from '@mantine/core'
import type { RangeJson } from '../../api/gen/pemba/console/v1/common_pb'
import type { SymbolJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { useModelDiagnosis } from '../../api/modelTools'
import { Confirm } from '../../components/Confirm'
import { Leaving } from '../../components/Leaving'
import { Views } from '../../components/Views'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'
import { Editor, type Handle } from '../../schema/Editor'
import { modelLanguage } from '../../schema/model'
import Diagram from '../Schema/Diagram'
import { dropDraft, keptDraft } from '../Schema/kept'
import { fixed, markOf } from '../Schema/marks'
import { Merge } from '../Schema/Merge'
import { Outline } from '../Schema/Outline'
import { Problems } from '../Schema/Problems'
import { parentOf } from '../Schema/symbols'
import { useDraft } from '../Schema/useDraft'
import { useDraftKey } from './draft'
import { example, firstModel } from './example'
import { SaveModel } from './SaveModel'
import { Failed } from './states'
import '../Schema/schema.css'

const t = texts.stores.editor

/** newest and text are the id and the text of the newest model; both are empty if there is none. */
type Props = { storeId: string; newest: string; text: string; onClose: () => void }

/** ModelEditor edits a draft of the next model. */
export default function ModelEditor({ storeId, newest, text, onClose }: Props) {
  const key = useDraftKey(storeId)
  const [begun] = useState(() => keptDraft(key))
  const draft = useDraft({ text: text || firstModel, revision: newest, token: '' }, begun, key)
  const diagnosis = useModelDiagnosis(draft.settled)
  const editor = useRef<Handle>(null)
  const [view, setView] = useState<'text' | 'diagram'>('text')
  const [marked, mark] = useState<SymbolJson>()
  const [discarding, setDiscarding] = useState(false)
  const [saving, setSaving] = useState<{ model: string; base: string }>()
  const symbols = useMemo(() => diagnosis.data?.symbols ?? [], [diagnosis.data])
  const marks = useMemo(() => diagnosis.data?.problems?.map(markOf), [diagnosis.data])
  const fresh = draft.settled === draft.text && diagnosis.isSuccess && !diagnosis.isPlaceholderData
  const model = (fresh && diagnosis.data.modelJson) || ''
  const whyNot = draft.conflict ? t.conflict : newest && !draft.dirty ? texts.schema.nothingToWrite : !fresh ? t.unchecked : model ? '' : t.invalid
  const go = (range: RangeJson | undefined) => {
    flushSync(() => setView('text')) // a hidden editor takes no focus
    editor.current?.goTo(range?.from ?? 0, range?.to)
  }
  const choose = (s: SymbolJson) => go(s.nameRange)
  const finish = () => {
    dropDraft(key, draft.text)
    onClose()
  }
  return (
    <Stack gap="xs">
      {draft.conflict && <NewerModel draft={draft} theirs={text} />}
      <Group gap="xs">
        <Views of={['text', 'diagram']} labels={texts.pictures.schema.views} value={view} onChange={(v) => { setView(v); mark(undefined) }} />
        {!newest && !draft.dirty && <Button variant="subtle" onClick={() => draft.replace(example.model)}>{t.example}</Button>}
        <Group gap="xs" ml="auto">
          {draft.dirty && <Badge variant="light" color="yellow" size="lg">{draft.kept ? texts.schema.kept : texts.schema.unsaved}</Badge>}
          <Button variant="default" onClick={draft.dirty ? () => setDiscarding(true) : onClose}>{draft.dirty ? texts.schema.discard : texts.common.cancel}</Button>
          <WriteButton reason={whyNot} onClick={() => setSaving({ model, base: newest })}>{t.review}</WriteButton>
        </Group>
      </Group>
      <div className="app-schema stores-editor" data-view={view}>
        <Outline symbols={symbols} current={view === 'text' ? undefined : marked} onChoose={view === 'text' ? choose : mark} />
        <Paper withBorder className="app-schema-editor">
          <Editor key={draft.round} ref={editor} label={texts.stores.model.text} value={draft.text} onChange={draft.setText} diagnostics={marks} extensions={[modelLanguage]} />
          {view === 'diagram' && <Diagram symbols={symbols} current={marked && (parentOf(symbols, marked) ?? marked)} onChoose={choose} onAll={() => mark(undefined)} />}
        </Paper>
      </div>
      <section aria-label={texts.schema.tabs.problems} aria-live="polite">
        <Failed query={diagnosis} what={texts.schema.checkFailed} />
        {diagnosis.isSuccess && <Problems problems={diagnosis.data.problems ?? []} onGo={(p) => go(p.range)} onFix={fresh ? (p) => draft.replace(fixed(draft.text, p)) : undefined} />}
      </section>
      <Text size="xs" c="dimmed" visibleFrom="sm">{view === 'text' ? t.help : texts.pictures.schema.help}</Text>
      {saving && <SaveModel storeId={storeId} {...saving} onSaved={finish} onClose={() => setSaving(undefined)} />}
      <Confirm opened={discarding} onClose={() => setDiscarding(false)} title={texts.schema.discard} action={texts.schema.discard} stored={false} onConfirm={() => Promise.resolve(finish())}>{t.discardEffect}</Confirm>
      <Leaving dirty={draft.dirty && !draft.kept} />
    </Stack>
  )
}

function NewerModel({ draft, theirs }: { draft: ReturnType<typeof useDraft>; theirs: string }) {
  const [merging, setMerging] = useState(false)
  return (
    <Alert color="yellow" variant="light" title={t.conflict}>
      <Group gap="xs">
        <Button size="xs" onClick={() => setMerging(true)}>{texts.schema.merge.begin}</Button>
        <Button size="xs" variant="default" onClick={draft.takeTheirs}>{texts.schema.takeTheirs}</Button>
        <Button size="xs" variant="default" onClick={draft.keepMine}>{texts.schema.keepMine}</Button>
      </Group>
      {merging && <Merge key={theirs} base={draft.base?.text ?? ''} theirs={theirs} mine={draft.text} onMerge={draft.merged} onClose={() => setMerging(false)} />}
    </Alert>
  )
}
