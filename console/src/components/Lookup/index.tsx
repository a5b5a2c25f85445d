import { useState } from 'react'
import { Button, Group, SegmentedControl, Stack, Text } from '@mantine/core'
import { useNavigate } from '@tanstack/react-router'
import { useLookup, type Lookup } from '../../api/lookup'
import { compare, holders, isWildcard } from '../../lib/compare'
import { count } from '../../lib/format'
import { faultsOfLookup } from '../../lib/faults'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'
import { AsOf } from '../AsOf'
import { CsvButton } from '../CsvButton'
import { DataTable } from '../DataTable'
import { Empty } from '../Empty'
import { Refused } from '../Failure'
import { Page } from '../Page'
import { columns, toCells, type Row } from './columns'
import { LookupForm, type Asked } from './LookupForm'
import { useHows } from './useHows'

const t = texts.lookup
const places = ['first', 'second', 'both', 'conditional'] as const
const sources = ['direct', 'group', 'inherited', 'conditional'] as const

/** LookupPage asks who can do something, or what somebody can do it with. */
export function LookupPage({ kind, asked, onAsk }: { kind: 'who' | 'what'; asked: Asked; onAsk: (a: Asked) => void }) {
  const words = t[kind]
  const navigate = useNavigate()
  const [full, setFull] = useState(true)
  const [round, setRound] = useState(0)
  const [chosen, setOnly] = useFollowing(JSON.stringify(asked), 'all')
  const where = kind === 'what' ? asked.where : undefined
  const complete = !!(asked.resource && asked.permission && asked.subject) && Object.keys(faultsOfLookup(kind, asked)).length === 0 // the form says what is wrong
  const first: Lookup | undefined = complete ? { kind, resource: asked.resource ?? '', permission: asked.permission ?? '', subject: asked.subject ?? '', full, ...(where ? { where } : {}), ...(asked.context ? { context: asked.context } : {}), ...(asked.at ? { at: asked.at } : {}) } : undefined
  const second = first && (asked.vs || asked.vsAt) ? other(first, asked) : undefined
  const one = useLookup(first, round)
  const two = useLookup(second, round)
  const running = one.running || two.running
  const error = one.error ?? two.error
  // A comparison, or a file, of partial results would pass what is missing off as denied.
  const ended = !running && !one.stopped && !two.stopped && error === undefined
  const comparing = !!second && ended
  const all: Row[] = comparing ? compare(one.rows, two.rows) : holders(one.rows).map((found) => ({ id: found.id, first: found }))
  const hows = useHows(first, round, running || comparing ? [] : all.map((r) => r.id))
  const howChoices = hows.done ? sources.map((value) => ({ value, label: t.how[value] })) : []
  const choices: { value: string; label: string }[] = comparing ? places.map((value) => ({ value, label: t.in[value] })) : howChoices
  const only = choices.some((c) => c.value === chosen) ? chosen : 'all' // a filter applies only while it is shown
  const rows = all.map((r) => ({ ...r, how: hows.hows.get(r.id) })).filter((r) => only === 'all' || r.how === only || r.compared === only)
  const explain = (of: Lookup | undefined, id: string) => {
    if (of && !isWildcard(id)) void navigate({ to: '/workbench/check', search: questionOf(of, id) })
  }
  const why = (label: string, of: Lookup | undefined, id: string) => ({ label, onClick: () => explain(of, id), ...(isWildcard(id) ? { reason: texts.workbench.wildcard } : {}) })
  return (
    <Page title={words.title} about={words.about} fill>
      <Stack gap="sm" className="app-fill">
        <LookupForm kind={kind} initial={asked} busy={running} conditional={[...one.rows, ...two.rows].some((r) => r.conditional || r.excluded.some((e) => e.conditional))} onAsk={(a) => { setOnly('all'); setRound((n) => n + 1); onAsk(a) }} />
        {!complete && <Empty kind="nothing" title={words.nothing}>{words.nothingHint}</Empty>}
        {error !== undefined && <Refused error={error} what={t.failed} permission={texts.workbench.permission} retry={() => setRound(round + 1)} />}
        {complete && error === undefined && (
          <Group justify="space-between">
            <Group gap="sm">
              <Text fw={600} role="status">{running ? t.running(count(one.rows.length + two.rows.length)) : one.stopped || two.stopped ? t.stopped(count(one.rows.length + two.rows.length)) : t.found(count(rows.length))}</Text>
              {running && <Button size="compact-sm" color="red" variant="light" onClick={() => { one.stop(); two.stop() }}>{texts.common.stop}</Button>}
              {!running && <AsOf token={one.token} time={one.time} busy={false} onRefresh={() => setRound(round + 1)} {...(asked.at ? {} : { full, onFull: setFull })} />}
            </Group>
            <Group gap="xs">
              {choices.length > 0 && <SegmentedControl size="xs" className="app-scroll-box" aria-label={t.filterHow} value={only} onChange={setOnly} data={[{ value: 'all', label: t.all }, ...choices]} />}
              {!running && !comparing && rows.length > 0 && !hows.done && <Button variant="default" size="compact-sm" loading={hows.busy} onClick={hows.start} title={t.showHowHint(hows.most)}>{t.showHow}</Button>}
              {ended && rows.length > 0 && <CsvButton file={`${kind}-can.csv`} objects={() => rows.map((r) => r.id)} rows={(nameOf) => toCells(words.column, rows, comparing, nameOf)}>{t.csv}</CsvButton>}
            </Group>
          </Group>
        )}
        {hows.done && all.length > hows.most && <Text size="sm">{t.partlyExplained(hows.most)}</Text>}
        {complete && ended && one.rows.length + two.rows.length === 0 && <Empty kind="noMatch" title={words.none}>{where ? t.noneWhere(where) : words.noneHint}</Empty>}
        {rows.length > 0 && (
          <DataTable<Row> label={t.results} counted rows={rows} rowKey={(r) => r.id} rowName={(r) => r.id} columns={columns(words.column, { how: hows.done || hows.busy, compared: comparing })}
            onOpen={(r) => explain(r.first ? first : second, r.id)}
            actions={(r) => [
              ...(comparing ? [why(t.whyFirst, first, r.id), why(t.whySecond, second, r.id)] : [why(t.why, first, r.id)]),
              { label: t.relationships, onClick: () => void navigate({ to: '/workbench/relationships', search: { filter: kind === 'who' ? '@' + r.id : r.id } }) },
            ]} />
        )}
      </Stack>
    </Page>
  )
}

function other(first: Lookup, asked: Asked): Lookup {
  const l: Lookup = { ...first, at: '', ...(asked.vsAt ? { at: asked.vsAt } : asked.at && asked.vs ? { at: asked.at } : {}) }
  if (!asked.vs) return l
  return first.kind === 'who' ? { ...l, resource: asked.vs } : { ...l, subject: asked.vs }
}

function questionOf(a: Lookup, id: string) {
  const q = a.kind === 'who' ? { resource: a.resource, subject: id } : { resource: id, subject: a.subject }
  return { ...q, permission: a.permission, ...(a.context ? { context: a.context } : {}), ...(a.at ? { at: a.at } : {}) }
}
