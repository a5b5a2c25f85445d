import { useState } from 'react'
import { Button, Checkbox, Select } from '@mantine/core'
import type { MemberJson, SuccessionJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { useMe } from '../../api/me'
import { peopleAsMembers } from '../../api/portal/groups'
import { findHeirs, type PossibleHeir } from '../../api/portal/heirs'
import { personName, serviceName, workspaceNoun } from '../../api/portal/words'
import { list, plural } from '../../lib/format'
import { texts } from '../../lib/texts'
import { MemberPicker } from './MemberPicker'

const t = texts.portal.successors

/** Successors asks, for each subscription, who gets the workspaces that nobody else owns. */
export function Successors({ of, value, onChange }: { of: readonly SuccessionJson[]; value: readonly string[]; onChange: (ids: string[]) => void }) {
  return of.map((s) => {
    const candidates = s.candidates ?? []
    const among = (id: string) => candidates.some((c) => c.id === id)
    return (
      <Select key={s.subscriptionId} label={of.length > 1 ? t.heirIn(serviceName(s.service)) : t.heir} description={t.takesOver(plural(s.workspaces ?? 0, workspaceNoun(s.service).one))} placeholder={t.choose} allowDeselect={false}
        data={candidates.map((c) => ({ value: c.id ?? '', label: personName(c) }))} value={value.find(among) ?? s.successor?.id ?? null}
        onChange={(id) => onChange([...value.filter((v) => !among(v)), ...(id ? [id] : [])])} />
    )
  })
}

/** Heir is who gets what somebody alone is who is deactivated; workspaces may stay without an owner instead. */
export type Heir = { successor: string; withoutOwner: boolean }
export const noHeir: Heir = { successor: '', withoutOwner: false }

type HeirProps = {
  /** candidates are those who own the subscriptions concerned; the first is suggested. */
  candidates: readonly MemberJson[]
  /** leaving limits the choice to who can succeed these users. A form without a preview needs that. */
  leaving?: readonly string[]
  value: Heir
  onChange: (heir: Heir) => void
}

function heirNote({ owns, mayOwn }: PossibleHeir): string {
  if (owns?.length) return t.owns(list(owns))
  return mayOwn?.length ? t.mayOwn(list(mayOwn)) : ''
}

/** PickHeir asks for it. */
export function PickHeir({ candidates, leaving, value, onChange }: HeirProps) {
  const caller = useMe().person?.id
  const many = (leaving?.length ?? 0) > 1
  const [picked, setPicked] = useState<MemberJson[]>([])
  const pick = (all: MemberJson[]) => {
    const last = all.slice(-1)
    setPicked(last)
    onChange({ ...value, successor: last[0]?.user ?? '' })
  }
  const find = async (search: string, signal: AbortSignal) => {
    if (leaving) return findHeirs(leaving, caller, search, signal)
    if (search === '' && candidates.length > 0) return candidates
    return (await peopleAsMembers(search, signal)).filter((m) => m.active)
  }
  return (
    <>
      <MemberPicker label={t.heir} description={many ? t.heirHintMany : t.heirHint} value={picked} onChange={pick} of={`heirs ${candidates.map((c) => c.user).join()} ${leaving?.join()}`} search={find} note={heirNote} nobody={leaving && t.noHeir} />
      {candidates[0] && picked.length === 0 && <Button size="compact-sm" variant="light" mr="auto" onClick={() => pick(candidates.slice(0, 1))}>{t.suggest(candidates[0].name ?? '')}</Button>}
      <Checkbox label={t.without} description={value.successor ? t.withoutSome : t.withoutAll} checked={value.withoutOwner} onChange={(e) => onChange({ ...value, withoutOwner: e.currentTarget.checked })} />
    </>
  )
}
