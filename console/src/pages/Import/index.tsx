import { useEffect, useRef, useState } from 'react'
import { Alert, Button, Group, Progress, Stack, Text, Title } from '@mantine/core'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { post } from '../../api/client'
import { may, useMe } from '../../api/me'
import type { ImportRowJson, ImportUsersResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { announce } from '../../components/Announcer'
import { AskToLeave } from '../../components/Dialog'
import { NotAllowed } from '../../components/Empty'
import { Failure } from '../../components/Failure'
import { Leaving } from '../../components/Leaving'
import { ButtonLink, TextLink } from '../../components/links'
import { Partial } from '../../components/Outcome'
import { Page } from '../../components/Page'
import { Effects } from '../../components/portal/Effects'
import { noHeir, PickHeir, type Heir } from '../../components/portal/Successors'
import { WriteButton } from '../../components/WriteButton'
import { count } from '../../lib/format'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'
import { Choose } from './Choose'
import { guess, guessed, mapped } from './columns'
import type { UserFile } from './file'
import { Links } from './Links'
import { MapColumns, type Choice } from './MapColumns'
import { remember, remembered } from './remember'
import { problem, Rows } from './Rows'
import { accountChanges, atOnce, sendAll, tally, unsent, worth, wrong, type Options, type State } from './run'

const t = texts.company.import

/** send judges all rows of a file, or imports those that begin in some lines. */
const send = (file: UserFile | undefined, o: Options, lines?: number[]) =>
  post<ImportUsersResponseJson>('/portal/v1/users:import', { file: file?.bytes, ...o, ...(lines ? { lines } : { dryRun: true }) })

/** Import registers people by a file: choose, map, judge, run, report. */
export function Import() {
  const me = useMe()
  const client = useQueryClient()
  const [file, setFile] = useState<UserFile>()
  const [choice, setChoice] = useState<Choice>()
  const [options, setOptions] = useState<Options>()
  const [state, setState] = useState<State>()
  const stop = useRef<AbortController>(undefined)
  useEffect(() => () => stop.current?.abort(), [])
  // The last review stays on the page while it is repeated with another successor.
  const [review, setReview] = useState<ImportUsersResponseJson>()
  const judge = useMutation({ mutationFn: (o: Options) => send(file, o) })
  const check = (o: Options) => {
    setOptions(o)
    judge.mutate(o, { onSuccess: setReview })
  }
  const back = () => {
    setOptions(undefined)
    setReview(undefined)
    judge.reset()
  }
  const run = useMutation({
    mutationFn: (o: Options) => {
      stop.current = new AbortController()
      const lines = worth(review?.rows ?? [])
      return sendAll(lines, atOnce(lines.length), (part) => send(file, o, part), setState, stop.current.signal)
    },
    onSuccess: (end) => announce(t.finished(count(tally(end.rows).created), count(tally(end.rows).changed))),
    onSettled: () => client.invalidateQueries({ queryKey: ['portal'] }),
  })
  // Links cannot be shown again, so the page asks before it discards them.
  const [savedLinks, setSavedLinks] = useState(0)
  const [asking, setAsking] = useState(false)
  const links = state?.rows.filter((r) => r.link).length ?? 0
  const restart = () => {
    setAsking(false)
    setSavedLinks(0)
    setFile(undefined)
    setChoice(undefined)
    setState(undefined)
    back()
    run.reset()
  }
  const step = state ? (state.finished || run.isError ? 5 : 4) : review && options ? 3 : file ? 2 : 1
  return (
    <Page title={texts.company.pages.import} trail={<TextLink to="/people">{texts.company.pages.people}</TextLink>}>
      {!may(me, 'create_user')
        ? <NotAllowed permission="create_user" />
        : (
          <Stack>
            <Title order={2} size="h4">{t.step(step, t.steps[step - 1] ?? '')}</Title>
            {step === 1 && <Choose onRead={setFile} />}
            {step === 2 && file && (
              <Mapped file={file} previous={choice} busy={judge.isPending} onBack={restart} onChoice={setChoice} onNext={check} />
            )}
            {judge.isError && step <= 3 && <Failure error={judge.error} what={t.judge} />}
            {step === 3 && options && review && (
              <Judged answer={review} current={judge.data === review} onBack={back} onRun={() => run.mutate(options)}
                onHeir={({ successor, withoutOwner }) => check({ ...options, successors: successor ? [successor] : [], withoutOwner })} />
            )}
            {step >= 4 && state && <Running state={state} judged={unsent(review?.rows ?? [])} onStop={() => stop.current?.abort()} error={run.error} onSaved={() => setSavedLinks(links)} />}
            <Leaving dirty={savedLinks < links} />
            {asking && <AskToLeave onStay={() => setAsking(false)} onLeave={restart} />}
            {step === 5 && <Group><Button variant="default" onClick={savedLinks < links ? () => setAsking(true) : restart}>{t.another}</Button><ButtonLink to="/people">{t.toPeople}</ButtonLink></Group>}
          </Stack>
        )}
    </Page>
  )
}

type MappedProps = { file: UserFile; previous: Choice | undefined; busy: boolean; onBack: () => void; onChoice: (c: Choice) => void; onNext: (o: Options) => void }

function Mapped({ file, previous, busy, onBack, onChoice, onNext }: MappedProps) {
  const columns = file.read.columns ?? []
  return (
    <MapColumns file={file.read} first={guess(columns, remembered())} previous={previous} busy={busy} onBack={onBack}
      onNext={(choice) => {
        const { mapping, ...flags } = choice
        onChoice(choice)
        onNext({ columns: mapped(columns, mapping), guessedColumns: guessed(mapping, remembered()), ...flags })
        remember(mapping, columns.map(({ name = '' }) => name).filter((name) => !mapping[name]))
      }} />
  )
}

/** AccountChanges counts the reactivations and the changed addresses. */
function AccountChanges({ rows, done }: { rows: readonly ImportRowJson[]; done: boolean }) {
  return (['reactivated', 'reset', 'readdressed'] as const).map((kind) => {
    const n = rows.filter(accountChanges[kind]).length
    return n > 0 && <Text key={kind} size="sm" fw={600}>{t[kind](n, done)}</Text>
  })
}

const Warnings = ({ of }: { of: readonly string[] | undefined }) =>
  of?.map((warning) => <Alert key={warning} role="note" variant="light" color="yellow" p="sm">{sentence(warning)}</Alert>)

type JudgedProps = { answer: ImportUsersResponseJson; current: boolean; onHeir: (heir: Heir) => void; onBack: () => void; onRun: () => void }

/** Judged shows the dry run. current is false while it does not reflect the chosen successor. */
function Judged({ answer, current, onHeir, onBack, onRun }: JudgedProps) {
  const [heir, setHeir] = useState(noHeir)
  const rows = answer.rows ?? []
  const n = tally(rows)
  const todo = worth(rows).length
  const leavers = rows.filter((r) => r.deactivated).length
  const stuck = rows.filter((r) => r.needsSuccessor).length
  const choose = (chosen: Heir) => {
    setHeir(chosen)
    onHeir(chosen)
  }
  return (
    <Stack>
      <Text role="status">{t.judged(count(n.created), count(n.changed), count(n.unchanged), count(n.failed))}</Text>
      {!!answer.effects?.length && <div><Effects effects={answer.effects} /></div>}
      <AccountChanges rows={rows} done={false} />
      {leavers > 0 && <Text size="sm">{t.leavers(leavers)}</Text>}
      <Warnings of={answer.warnings} />
      {(stuck > 0 || heir !== noHeir) && (
        <Stack gap="xs" maw={760}>
          {stuck > 0 && <Text size="sm" fw={600}>{t.needSuccessor(stuck)}</Text>}
          <PickHeir candidates={[]} value={heir} onChange={choose} />
        </Stack>
      )}
      <Rows rows={rows} done={false} />
      <Group justify="flex-end">
        <Button variant="default" onClick={onBack}>{t.back}</Button>
        <WriteButton onClick={onRun} loading={!current} {...(todo === 0 ? { reason: t.nothingToDo } : {})}>{t.run(count(todo))}</WriteButton>
      </Group>
    </Stack>
  )
}

function Running({ state, judged, onStop, onSaved, error }: { state: State; judged: readonly ImportRowJson[]; onStop: () => void; onSaved: () => void; error: unknown }) {
  const sent = new Set(state.rows.map((r) => r.line))
  const rows = [...judged.filter((r) => !sent.has(r.line)), ...state.rows].sort((a, b) => (a.line ?? 0) - (b.line ?? 0))
  const failed = wrong(rows).map((r) => ({ item: [r.line, r.email].join('\t'), reason: problem(r) }))
  const n = tally(state.rows)
  const over = state.finished || error !== null
  return (
    <Stack>
      <Progress value={state.total ? (100 * state.sent) / state.total : 100} aria-label={t.progress(count(state.sent), count(state.total))} />
      <Text size="sm">{over ? t.finished(count(n.created), count(n.changed)) : t.progress(count(state.sent), count(state.total))}</Text>
      {state.effects.length > 0 && <div><Effects effects={state.effects} /></div>}
      <AccountChanges rows={state.rows} done />
      {!over && <Group><Button variant="default" onClick={onStop}>{texts.common.stop}</Button></Group>}
      {state.stopped && <Alert color="yellow" variant="light">{t.stopped(count(state.total - state.sent))}</Alert>}
      {error !== null && <Failure error={error} what={texts.company.pages.import} />}
      {over && <Partial done={n.created + n.changed + n.unchanged} failed={failed} name="not-imported.tsv" />}
      <Warnings of={state.warnings} />
      <Links rows={state.rows} onSaved={onSaved} />
      {over && rows.length > 0 && <Rows rows={rows} done />}
    </Stack>
  )
}
