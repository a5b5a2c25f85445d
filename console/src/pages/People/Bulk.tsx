import { useState } from 'react'
import { Button, Checkbox, Progress as Bar, Select, Stack, Text } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { EffectJson, MemberJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { someGroups } from '../../api/portal/groups'
import { path } from '../../api/portal/lists'
import { useSubscriptions } from '../../api/portal/subscriptions'
import { can, serviceName } from '../../api/portal/words'
import { Affected } from '../../components/Affected'
import { Dialog } from '../../components/Dialog'
import { DialogButtons } from '../../components/DialogButtons'
import { DialogForm } from '../../components/DialogForm'
import { Partial } from '../../components/Outcome'
import { savedWith, withdrawLink } from '../../components/portal/HandOver'
import { MemberPicker } from '../../components/portal/MemberPicker'
import { noHeir, PickHeir, type Heir } from '../../components/portal/Successors'
import { count, plural } from '../../lib/format'
import { fullName, someNames, type Item } from '../../lib/items'
import { texts } from '../../lib/texts'
import { untouched, type Progress } from './bulk'
import type { Targets, What } from './targets'
import { useRun } from './useRun'

const t = texts.company.bulk

/** onEnd gets the users who failed, or whom the run has not reached. */
type Props = Targets & { what: What; onStart: () => void; onEnd: (rest: readonly Item[]) => void; onClose: () => void }

/** Bulk does one thing to many people, shows how far it is, and can be stopped. */
export function Bulk(props: Props) {
  return <Dialog opened onClose={props.onClose} title={t.titles[props.what]} size="lg"><Body {...props} /></Dialog>
}

const about = { activate: t.activateAbout, deactivate: t.deactivateAbout, group: t.groupAbout, service: t.serviceAbout }
const submit = { activate: t.activate, deactivate: t.deactivate, group: t.go, service: t.go }
const members = (part: readonly Item[]): MemberJson[] => part.map((i) => ({ user: i.id }))

/** actOn is how many people go into one call, and the call. */
function actOn(what: What, target: string, heir: Heir, restoreRoles: boolean): [number, (part: Item[]) => Promise<WrittenJson>] {
  if (what === 'activate') return [1, ([i]) => post(path('users', i?.id ?? '', 'activate'), {})]
  if (what === 'deactivate') return [1, ([i]) => post(path('users', i?.id ?? '', 'deactivate'), heir)]
  if (what === 'group') return [100, (part) => post(path('groups', target, 'members'), { add: members(part), restoreRoles })]
  return [100, (part) => post(path('subscriptions', target, 'users'), { members: members(part), role: 'user', restoreRoles })]
}

function Body({ what, items, leftOut, onStart, onEnd, onClose }: Props) {
  const client = useQueryClient()
  const [target, setTarget] = useState('')
  const [heir, setHeir] = useState(noHeir)
  const [restoreRoles, setRestoreRoles] = useState(false)
  const { progress, start, stop } = useRun((end) => summary(what, end))
  const run = async () => {
    onStart()
    const [size, act] = actOn(what, target, heir, restoreRoles)
    const effects: EffectJson[] = []
    const end = await start(items, size, async (part) => effects.push(...((await act(part)).effects ?? [])))
    onEnd([...end.failed.map((f) => f.item), ...untouched(items, end)])
    if (what === 'deactivate') end.done.forEach((i) => withdrawLink(i.id))
    if (effects.some((e) => e.restorable || what === 'activate')) savedWith(t.titles[what], { effects })
    await client.invalidateQueries({ queryKey: ['portal'] })
  }
  const danger = what === 'deactivate'
  const adds = what === 'group' || what === 'service'
  const notes = leftOut.map((text) => <Text key={text} size="sm" fw={600}>{text}</Text>)
  if (!progress) {
    return (
      <DialogForm onSubmit={() => void run()} onCancel={onClose} action={submit[what]} danger={danger} dirty={target !== '' || heir !== noHeir} busy={false} ready={adds ? target !== '' : items.length > 0}>
        {notes}
        <Affected title={about[what](plural(items.length, 'user'))} items={items} />
        {danger && items.length > 0 && <PickHeir candidates={[]} leaving={items.map((i) => i.id)} value={heir} onChange={setHeir} />}
        {what === 'group' && <PickGroup onPick={setTarget} />}
        {what === 'service' && <PickService onPick={setTarget} />}
        {adds && <Checkbox label={texts.removals.retained.restore} description={texts.removals.retained.restoreAbout} checked={restoreRoles} onChange={(e) => setRestoreRoles(e.currentTarget.checked)} />}
      </DialogForm>
    )
  }
  return (
    <Stack>
      <How what={what} items={items} progress={progress} />
      {notes}
      <DialogButtons>
        {progress.finished
          ? <Button variant="default" data-autofocus onClick={onClose}>{texts.common.close}</Button>
          : <Button variant="default" data-autofocus onClick={stop}>{texts.common.stop}</Button>}
      </DialogButtons>
    </Stack>
  )
}

function summary(what: What, { done, total }: Progress): string {
  const counted = t.done(count(done.length), count(total))
  return done.length > 0 ? `${counted}. ${t.results[what]} ${someNames(done.map((i) => i.name))}` : counted
}

function How({ what, items, progress: p }: { what: What; items: readonly Item[]; progress: Progress }) {
  const gone = p.done.length + p.failed.length
  const text = p.finished ? t.done(count(p.done.length), count(p.total)) : t.progress(count(gone), count(p.total))
  return (
    <>
      <Bar value={p.total ? (100 * gone) / p.total : 100} aria-label={text} />
      {!(p.finished && p.failed.length > 0) && <Text size="sm">{text}</Text>}
      {p.stopped && <Text size="sm">{t.stopped}</Text>}
      {p.finished && <Partial done={p.done.length} failed={p.failed.map((f) => ({ item: fullName(f.item), reason: f.reason }))} name="not-done.tsv" />}
      {p.finished && <Affected past title={t.results[what]} items={p.done} />}
      {p.stopped && <Affected past title={texts.selection.notStarted(p.total - gone)} items={untouched(items, p)} />}
    </>
  )
}

function PickGroup({ onPick }: { onPick: (id: string) => void }) {
  const [picked, setPicked] = useState<MemberJson[]>([])
  const pick = (all: MemberJson[]) => {
    const last = all.slice(-1)
    setPicked(last)
    onPick(last[0]?.group ?? '')
  }
  return <MemberPicker label={t.pickGroup} value={picked} onChange={pick} of="groups" search={someGroups} first />
}

function PickService({ onPick }: { onPick: (id: string) => void }) {
  const all = useSubscriptions()
  const open = (all.data?.subscriptions ?? []).filter((s) => can(s.allowed, 'include_user'))
  return <Select label={t.pickService} data-autofocus data={open.map((s) => ({ value: s.id ?? '', label: serviceName(s.service) }))} onChange={(v) => onPick(v ?? '')} allowDeselect={false} />
}
