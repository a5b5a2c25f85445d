import { lazy, Suspense, useCallback, useMemo, useRef, useState } from 'react'
import { flushSync } from 'react-dom'
import { Badge, Button, Group, Paper, Switch, Tabs, Text, Textarea } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useDiagnosis, useReview, type Live } from '../../api/schemaTools'
import { atLeast, useMe } from '../../api/me'
import type { ProblemJson } from '../../api/gen/pemba/console/v1/common_pb'
import type { SymbolJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { Confirm } from '../../components/Confirm'
import { Failure } from '../../components/Failure'
import { Leaving } from '../../components/Leaving'
import { Page } from '../../components/Page'
import { Views } from '../../components/Views'
import { WriteButton } from '../../components/WriteButton'
import { plural } from '../../lib/format'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'
import { Editor, type Handle } from '../../schema/Editor'
import { schemaSupport } from '../../schema/language'
import { AssertionsTab } from './AssertionsTab'
import { HistoryTab } from './HistoryTab'
import { Inspector } from './Inspector'
import { Outline } from './Outline'
import { Problems } from './Problems'
import { RemoteChange } from './RemoteChange'
import { Review } from './Review'
import { Splitter } from './Splitter'
import { WriteDialog } from './WriteDialog'
import type { Kept } from './kept'
import { fixed, markOf } from './marks'
import { parentOf, symbolAt } from './symbols'
import { useDraft } from './useDraft'
import { usePlaces } from './usePlaces'
import './schema.css'

const t = texts.schema
const Diagram = lazy(() => import('./Diagram'))
const heights = { closed: 5, problems: 14, open: 30, review: 45 } // of the panel, in percent of the window
const reviewWaits = 700 // milliseconds without typing; a review reads relationships
type Tab = 'problems' | 'review' | 'assertions' | 'history'

/** Workplace is the editor with what stands around it: outline, inspector, and the panels below. */
export function Workplace({ live, begun, who }: { live: Live; begun: Kept | undefined; who: string }) {
  const draft = useDraft(live, begun, who)
  const diagnosis = useDiagnosis(draft.settled)
  const [renames, setRenames] = useFollowing<string[]>(String(draft.dirty), []) // they end with the draft
  const places = usePlaces()
  const editor = useRef<Handle>(null)
  const [cursor, setCursor] = useState(0)
  const [pinned, setPinned] = useState<number>()
  const [tab, setTab] = useState<Tab>('problems')
  const [view, setView] = useState<'text' | 'diagram'>('text')
  const [marked, mark] = useState<SymbolJson>()
  const [dragged, setDragged] = useState<number>()
  const [plain, setPlain] = useState(false)
  const [writing, setWriting] = useState(false)
  const [discarding, setDiscarding] = useState(false)
  const mayWrite = atLeast(useMe().workbench, 'admin')
  const symbols = useMemo(() => diagnosis.data?.symbols ?? [], [diagnosis.data])
  const problems = useMemo(() => diagnosis.data?.problems ?? [], [diagnosis.data])
  const fresh = draft.settled === draft.text && diagnosis.isSuccess && !diagnosis.isPlaceholderData // it is of this text
  const sound = problems.every((p) => p.severity !== 'SEVERITY_ERROR') && fresh
  const [rested] = useDebouncedValue(draft.text, reviewWaits)
  const review = useReview(draft.settled, renames, draft.dirty && sound && rested === draft.text)
  const blocked = draft.dirty && sound && !!review.data?.blocked
  const height = dragged ?? (tab === 'review' ? heights.review : tab !== 'problems' ? heights.open : problems.length > 0 || diagnosis.isError ? heights.problems : heights.closed)
  const open = (next: Tab) => {
    setTab(next)
    if (height < heights.problems) setDragged(undefined)
  }
  const symbol = symbolAt(symbols, pinned ?? cursor)
  const marks = useMemo(() => problems.map(markOf), [problems])
  const { leave } = places
  const go = useCallback((from: number, to?: number) => {
    leave(editor.current?.cursor() ?? 0)
    flushSync(() => setView('text')) // a hidden editor takes no focus
    editor.current?.goTo(from, to)
  }, [leave])
  const choose = useCallback((s: SymbolJson) => go(s.nameRange?.from ?? 0, s.nameRange?.to), [go])
  const step = (to: number | undefined) => { if (to !== undefined) editor.current?.goTo(to) }
  const fix = (p: ProblemJson) => draft.replace(fixed(draft.text, p))
  const whyNot = !draft.dirty ? t.nothingToWrite : !sound ? t.writeFirst : blocked ? t.blocked : ''
  return (
    <Page title={texts.workbench.pages.schema} fill actions={
      <>
        {draft.dirty && <Badge variant="light" color="yellow" size="lg">{draft.kept ? t.kept : t.unsaved}</Badge>}
        {draft.dirty && <Button variant="default" onClick={() => setDiscarding(true)}>{t.discard}</Button>}
        <Button variant="default" onClick={() => open('review')} disabled={!draft.dirty} rightSection={blocked && <Badge variant="light" color="red">{t.classes.CLASS_BLOCKED}</Badge>}>{t.review}</Button>
        {mayWrite && <WriteButton onClick={() => setWriting(true)} {...(whyNot ? { reason: whyNot } : {})}>{t.write}</WriteButton>}
      </>
    }>
      {draft.conflict && <RemoteChange base={draft.base} live={live} text={draft.text} onTake={draft.takeTheirs} onKeep={draft.keepMine} onMerge={draft.merged} />}
      <Group justify="space-between" mb={6} gap="xs">
        <Views of={['text', 'diagram']} labels={texts.pictures.schema.views} value={view} onChange={(v) => { setView(v); mark(undefined) }} />
        <Text size="xs" c="dimmed" className="app-grow" visibleFrom="sm">{view === 'text' ? t.editorHelp : texts.pictures.schema.help}</Text>
        <Group gap="xs" display={view === 'text' ? 'flex' : 'none'}>
          <Button size="compact-xs" variant="default" disabled={!places.canBack} onClick={() => step(places.back(cursor))}>{t.back}</Button>
          <Button size="compact-xs" variant="default" disabled={!places.canForward} onClick={() => step(places.forward(cursor))}>{t.forward}</Button>
          <Button size="compact-xs" variant="default" disabled={!fresh || !diagnosis.data.formatted || diagnosis.data.formatted === draft.text} onClick={() => draft.replace(diagnosis.data?.formatted ?? draft.text)}>{t.format}</Button>
          <Switch size="xs" label={t.plain} checked={plain} onChange={(e) => setPlain(e.currentTarget.checked)} />
        </Group>
      </Group>
      <div className="app-schema" data-view={view}>
        <Outline symbols={symbols} current={view === 'text' ? symbol : marked} onChoose={view === 'text' ? choose : mark} />
        <Paper withBorder className="app-schema-editor">
          {plain
            ? <Textarea aria-label={t.editor} value={draft.text} onChange={(e) => draft.setText(e.currentTarget.value)} classNames={{ root: 'app-plain', wrapper: 'app-plain', input: 'app-plain app-mono' }} spellCheck={false} />
            : <Editor key={draft.round} ref={editor} label={t.editor} value={draft.text} onChange={draft.setText} diagnostics={marks} extensions={[schemaSupport()]} onCursor={setCursor}
                onDefinition={(at) => { const s = symbolAt(symbols, at); if (s?.nameRange) go(s.nameRange.from ?? 0, s.nameRange.to) }} onBack={() => step(places.back(cursor))} />}
          {view === 'diagram' && <Suspense fallback={null}><Diagram symbols={symbols} current={marked && (parentOf(symbols, marked) ?? marked)} onChoose={choose} onAll={() => mark(undefined)} /></Suspense>}
        </Paper>
        {view === 'text' && <Inspector symbol={symbol} symbols={symbols} pinned={pinned !== undefined} onPin={(pin) => setPinned(pin ? cursor : undefined)} onGo={go} />}
      </div>
      <Splitter value={height} onChange={setDragged} />
      <Tabs value={tab} onChange={(v) => open((v ?? 'problems') as Tab)} keepMounted={false} className="app-schema-below" style={{ '--height': `${height}vh` }}>
        <Tabs.List aria-label={t.tabs.label}>
          <Tabs.Tab value="problems">{t.tabs.problems} {problems.length > 0 && <Badge size="xs" variant="light" color={sound ? 'yellow' : 'red'}>{problems.length}</Badge>}</Tabs.Tab>
          <Tabs.Tab value="review">{t.tabs.review}</Tabs.Tab>
          <Tabs.Tab value="assertions">{t.tabs.assertions}</Tabs.Tab>
          <Tabs.Tab value="history">{t.tabs.history}</Tabs.Tab>
        </Tabs.List>
        {/* What scrolls must be reached by keyboard. */}
        {/* eslint-disable-next-line jsx-a11y-x/no-noninteractive-tabindex */}
        <div className="app-schema-panel" role="region" aria-label={t.tabs.label} tabIndex={0}>
          <Tabs.Panel value="problems">
            <div role="status" className="app-hidden">{plural(problems.length, 'problem')}</div>
            {diagnosis.isError ? <Failure error={diagnosis.error} what={t.checkFailed} retry={diagnosis.refetch} /> : <Problems problems={problems} onGo={(p) => go(p.range?.from ?? 0, p.range?.to)} {...(fresh ? { onFix: fix } : {})} />}
          </Tabs.Panel>
          <Tabs.Panel value="review"><Review proposal={{ text: draft.settled, renames, first: !live }} onRenames={setRenames} sound={sound} /></Tabs.Panel>
          <Tabs.Panel value="assertions"><AssertionsTab /></Tabs.Panel>
          <Tabs.Panel value="history"><HistoryTab /></Tabs.Panel>
        </div>
      </Tabs>
      {writing && <WriteDialog text={draft.text} renames={renames} base={draft.base} onClose={() => setWriting(false)} />}
      <Confirm opened={discarding} onClose={() => setDiscarding(false)} title={t.discard} action={t.discard} stored={false} onConfirm={() => { draft.discard(); return Promise.resolve() }}>{t.discardEffect}</Confirm>
      <Leaving dirty={draft.dirty && !draft.kept} />
    </Page>
  )
}
