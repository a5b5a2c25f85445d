import { Button, Group, Select, Stack, Text } from '@mantine/core'
import { useState } from 'react'
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { AccessEntryJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { can, memberKey, memberName, roleLabel } from '../../api/portal/words'
import { Icon } from '../../components/Icon'
import { Who } from '../../components/portal/Who'
import { texts } from '../../lib/texts'
import { alphabetical, type Pending } from './access'
import { RoleAbout } from './RoleAbout'

const t = texts.portal.share

type Props = { entries: readonly AccessEntryJson[]; pending: Pending; roles: readonly string[]; onSet: (member: MemberJson, role: string) => void }

/** Present is who has a role, each with what may be changed about it. */
export function Present({ entries, pending, roles, onSet }: Props) {
  const known = new Set(entries.map((e) => memberKey(e.member)))
  const fresh = [...pending.values()].filter((p) => !known.has(memberKey(p.member)))
  return (
    <section aria-labelledby="share-present">
      {/* The count shows that the list continues beneath the pending changes. */}
      <Text fw={600} size="sm" mb={4} id="share-present">{t.present} ({fresh.length + entries.length})</Text>
      <Stack gap={4} role="list" aria-labelledby="share-present">
        {alphabetical(fresh).map((p) => <Line key={memberKey(p.member)} member={p.member} role={p.role} was={undefined} roles={roles} allowed={['change_user_role', 'remove_user']} onSet={onSet} />)}
        {alphabetical(entries).map((e) => {
          const member = e.member ?? {}
          const now = pending.get(memberKey(member))
          return <Line key={memberKey(member)} member={member} role={now ? now.role : (e.role ?? '')} was={e.role} roles={roles} allowed={e.allowed ?? []} onSet={onSet} note={note(e)} />
        })}
      </Stack>
    </section>
  )
}

/** roleOption is a role in a menu, with what it means. */
export const roleOption = ({ option }: { option: { value: string } }) =>
  <span className="app-named-lines">{roleLabel(option.value)} <span className="app-offer-about"><RoleAbout role={option.value} /></span></span>

/** note says what a role comes to: another counts, or it gives nothing. */
function note(e: AccessEntryJson): string {
  if (e.through) return t.counts(roleLabel(e.effectiveRole), memberName(e.through))
  return e.works ? '' : texts.company.person.idle
}

type LineProps = { note?: string; member: MemberJson; role: string; was: string | undefined; roles: readonly string[]; allowed: readonly string[]; onSet: Props['onSet'] }

function Line({ note, member, role, was, roles, allowed, onSet }: LineProps) {
  const name = memberName(member)
  const choices = [...new Set([...roles, ...(was ? [was] : [])])].filter((r) => !member.group || r !== 'owner' || r === role)
  const removed = role === ''
  return (
    <Group role="listitem" gap={6} py={4} wrap="nowrap" className="app-share-line" data-removed={removed || undefined}>
      <div className="app-grow"><Who member={member} />{note && <Text size="xs" c="dimmed">{note}</Text>}</div>
      {can(allowed, 'change_user_role') && !removed
        ? <Select renderOption={roleOption} comboboxProps={{ width: 280, position: 'bottom-end' }} aria-label={t.roleOf(name)} size="xs" w={110} flex="none" allowDeselect={false} value={role} onChange={(r) => { if (r) onSet(member, r) }} data={choices.map((r) => ({ value: r, label: roleLabel(r) }))} />
        : <Text size="xs" c="dimmed" flex="none">{removed ? t.toBeRemoved : roleLabel(role)}</Text>}
      {/* Both are the same element, so that it keeps the focus. */}
      {removed && was
        ? <Button size="compact-xs" h={28} variant="default" aria-label={t.undoRemoval(name)} onClick={() => onSet(member, was)}>{t.undo}</Button>
        : can(allowed, 'remove_user') && <Button size="compact-xs" h={28} px={4} variant="subtle" color="gray" aria-label={t.removeOf(name)} onClick={() => onSet(member, '')}><Icon name="close" /></Button>}
    </Group>
  )
}

/** Inherited is who else has access, and why. */
export function Inherited({ entries }: { entries: readonly AccessEntryJson[] }) {
  const [open, setOpen] = useState(false)
  if (entries.length === 0) return null
  return (
    <details open={open} onToggle={(e) => setOpen(e.currentTarget.open)}>
      <summary>{t.also(entries.length)}</summary>
      <Stack gap={6} mt="xs" role="list">
        {alphabetical(entries).map((e) => (
          <div key={memberKey(e.member)} role="listitem">
            <Who member={e.member} />
            <Text size="xs" c="dimmed">{e.inherited}</Text>
          </div>
        ))}
      </Stack>
    </details>
  )
}
