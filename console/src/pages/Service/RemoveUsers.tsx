import { useState } from 'react'
import { Button, List, Progress as Bar, Stack, Text } from '@mantine/core'
import { useQuery, useQueryClient } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { EffectJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { useMe } from '../../api/me'
import { addUp, type NamedEffect } from '../../api/portal/effects'
import { path } from '../../api/portal/lists'
import type { Removal } from '../../api/portal/subscriptions'
import { Affected } from '../../components/Affected'
import { Dialog } from '../../components/Dialog'
import { DialogButtons } from '../../components/DialogButtons'
import { Failure } from '../../components/Failure'
import { Partial } from '../../components/Outcome'
import { Successors } from '../../components/portal/Successors'
import { ScrollBox } from '../../components/ScrollBox'
import { WriteButton } from '../../components/WriteButton'
import { count, plural } from '../../lib/format'
import { fullName, someNames, type Item } from '../../lib/items'
import { texts } from '../../lib/texts'
import { pieces, untouched } from '../People/bulk'
import { useRun } from '../People/useRun'

const t = texts.removals.bulk
const parallel = 5

/** Leaver is a selected member. Only a user has an id in user. */
export type Leaver = Item & { user: string | undefined }

type Checked = Removal & { member: Leaver }
type Props = { id: string; members: readonly Leaver[]; onStart: () => void; onClose: () => void }

const remaining = (names: string, effects: readonly EffectJson[] = []) => effects.filter((e) => e.kind === 'role_kept' && !e.blocks).map((e) => ({ ...e, names }))
const sentences = (byUser: NamedEffect[][]) => addUp(byUser.flat()).map((e) => e.sentence ?? '')
const refusal = ({ member, effects }: Checked) => `${fullName(member)}: ${effects?.find((e) => e.blocks)?.sentence ?? t.group}`
const keeps = (c: Checked) => remaining(c.member.name, c.effects)

/** RemoveUsers previews the removal of many users from a subscription, and removes them one by one, so that a refusal affects only one. */
export function RemoveUsers({ id, members, onStart, onClose }: Props) {
  const me = useMe().person?.id
  const client = useQueryClient()
  const users = path('subscriptions', id, 'users')
  const [heirs, setHeirs] = useState<string[]>([])
  const successor = heirs[0] ?? ''
  const [checked, setChecked] = useState(0)
  const [items, setItems] = useState<Item[]>([])
  const [kept, setKept] = useState<{ item: Item; lines: NamedEffect[] }[]>([])
  const [unreported, setUnreported] = useState<Item[]>([])
  const { progress, start, stop } = useRun(({ done }) => {
    const counted = t.removed(count(done.length), count(members.length))
    return done.length > 0 ? `${counted}: ${someNames(done.map((i) => i.name))}` : counted
  })
  const preview = useQuery({
    queryKey: ['removals', id, members, successor],
    queryFn: async ({ signal }) => {
      // A group's removal changes what its members keep, so it is not mixed with theirs.
      const check = async (member: Leaver): Promise<Checked> =>
        ({ member, ...(member.user ? await post<Removal>(users + ':preview-remove', { member: { user: member.user }, successor, directOnly: true }, { signal }) : {}) })
      const all: Checked[] = []
      for (const part of pieces(members, parallel)) {
        all.push(...await Promise.all(part.map(check)))
        setChecked(all.length)
      }
      return all
    },
    enabled: !progress,
    gcTime: 0,
    staleTime: Infinity,
    placeholderData: (before) => before,
  })
  const all = preview.data ?? []
  const allowed = all.filter((c) => c.allowed)
  const refused = all.filter((c) => !c.allowed).map(refusal)
  const keeping = allowed.filter((c) => keeps(c).length > 0)
  const losing = allowed.filter((c) => keeps(c).length === 0)
  const successions = all.flatMap((c) => c.successions ?? [])
  const workspaces = String(successions.reduce((sum, s) => sum + Number(s.workspaces ?? 0), 0))
  const notLost = new Set([...kept.map((k) => k.item), ...unreported])
  const lost = progress?.done.filter((i) => !notLost.has(i)) ?? []
  const run = async () => {
    // Unless the preview said that a group keeps a user, the server must refuse a removal that leaves them included.
    const grouped = new Set(allowed.filter((c) => c.groups?.length).map((c) => c.member.user))
    // The caller goes last, as they lose the permission to remove the others.
    const ordered = allowed.map((c) => ({ ...c.member, id: c.member.user ?? '' })).sort((a, b) => Number(a.id === me) - Number(b.id === me))
    setItems(ordered)
    onStart()
    await start(ordered, 1, async ([item]) => {
      if (!item) return
      const { effects } = await post<WrittenJson>(users + ':remove', { member: { user: item.id }, successor, directOnly: grouped.has(item.id) })
      const lines = remaining(item.name, effects)
      if (effects?.some((e) => e.kind === 'report_missing')) setUnreported((before) => [...before, item])
      else if (lines.length > 0) setKept((before) => [...before, { item, lines }])
    })
    await Promise.all([client.invalidateQueries({ queryKey: ['portal'] }), client.invalidateQueries({ queryKey: ['me'] })])
  }
  return (
    <Dialog opened onClose={onClose} title={t.title(plural(members.length, 'user'))} size="lg">
      <Stack gap="sm">
        {preview.isFetching && <Text size="sm">{t.checking(count(checked), count(members.length))}</Text>}
        {preview.isError && <Failure error={preview.error} what={texts.portal.effects} retry={preview.refetch} />}
        {!progress && <Affected title={t.losing(plural(losing.length, 'user'))} items={losing.map((c) => c.member)} />}
        {!progress && <Affected title={t.keeping(plural(keeping.length, 'user'))} items={keeping.map((c) => c.member)} />}
        {!progress && <Lines title={t.remaining} lines={sentences(keeping.map(keeps))} />}
        {progress && <Bar value={(100 * (progress.done.length + progress.failed.length)) / progress.total} aria-label={t.remove} />}
        {progress && <Text size="sm">{t.removed(count(progress.done.length), count(members.length))}</Text>}
        <Affected past title={t.lost(plural(lost.length, 'user'))} items={lost} />
        <Affected past title={t.kept(plural(kept.length, 'user'))} items={kept.map((k) => k.item)} />
        <Lines title={t.remaining} lines={sentences(kept.map((k) => k.lines))} />
        <Lines title={t.unreported(plural(unreported.length, 'user'))} lines={unreported.map(fullName)} />
        {progress?.stopped && <Affected past title={texts.selection.notStarted(untouched(items, progress).length)} items={untouched(items, progress)} />}
        <Lines title={t.skipped(count(refused.length))} lines={refused} />
        {progress?.finished && <Partial done={progress.done.length} failed={progress.failed.map((f) => ({ item: fullName(f.item), reason: f.reason }))} name="not-removed.tsv" />}
        {!progress && <Successors of={successions.slice(0, 1).map((s) => ({ ...s, workspaces }))} value={heirs} onChange={setHeirs} />}
        <DialogButtons>
          {progress && !progress.finished
            ? <Button variant="default" data-autofocus onClick={stop}>{texts.common.stop}</Button>
            : <Button variant="default" data-autofocus onClick={onClose}>{progress ? texts.common.close : texts.common.cancel}</Button>}
          {!progress && <WriteButton color="red" disabled={preview.isFetching || allowed.length === 0} onClick={() => void run()}>{texts.common.remove}</WriteButton>}
        </DialogButtons>
      </Stack>
    </Dialog>
  )
}

function Lines({ title, lines }: { title: string; lines: readonly string[] }) {
  if (lines.length === 0) return null
  return (
    <div>
      <Text size="sm" fw={600}>{title}</Text>
      <ScrollBox label={title} low><List size="sm" mt={4}>{lines.map((line, i) => <List.Item key={i}>{line}</List.Item>)}</List></ScrollBox>
    </div>
  )
}
