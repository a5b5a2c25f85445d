import { lazy, Suspense, useState } from 'react'
import { Group, List, Paper, Text, Title } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { post, query } from '../../api/client'
import type { ListAccessToResponseJson } from '../../api/gen/pemba/portal/v1/audit_pb'
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { path, useChange, useRead } from '../../api/portal/lists'
import { useNames } from '../../api/portal/names'
import { useRoleAbout } from '../../api/portal/roles'
import { can, memberName, roleLabel } from '../../api/portal/words'
import { useAccess, useWorkspace } from '../../api/portal/workspaces'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'
import type { Grant } from './grants'

const t = texts.explanation.mend
const Share = lazy(() => import('../Workspace/Share').then((m) => ({ default: m.Share })))
const Included = lazy(() => import('./Included'))
const Join = lazy(() => import('./Join'))
const isWorkspace = (g: Grant): boolean => ['model', 'project'].includes(g.type)

/** Mend offers the roles that would turn a refusal, the least access first; each button opens the change as it would be made. */
export function Mend({ grants, subject }: { grants: Grant[]; subject: string }) {
  const client = useQueryClient()
  const names = useNames([subject, ...grants.map((g) => `${g.type}:${g.id}`)])
  const [open, setOpen] = useState<Grant>()
  const roleAbout = useRoleAbout()
  const { name, about } = names.get(subject) ?? { name: subject, about: '' }
  const person: MemberJson = { user: subject.replace('user:', ''), name, email: about, active: true }
  const placeOf = (g: Grant): string => names.get(`${g.type}:${g.id}`)?.name ?? g.id
  const whereOf = (g: Grant): string => (g.type === 'company' ? t.administrator : t.role(roleLabel(g.role), placeOf(g)))
  const nearest = grants.find(isWorkspace)
  const include = useChange(() => post(path('administrators'), { userId: person.user }))
  const again = () => client.invalidateQueries({ queryKey: ['explain'] })
  const close = () => {
    setOpen(undefined)
    void again()
  }
  const button = (g: Grant, first: boolean) => {
    const label = g.type === 'group' ? t.join : t.make(roleLabel(g.role))
    return <WriteButton size="xs" variant={first ? 'filled' : 'default'} onClick={() => setOpen(g)} aria-label={`${label}: ${whereOf(g)}`}>{label}</WriteButton>
  }
  return (
    <Paper withBorder p="md" component="section" aria-labelledby="mend">
      <Title order={2} size="h5" id="mend">{t.title(name)}</Title>
      {nearest ? <Has id={nearest.id} user={person.user ?? ''} name={name} /> : <Text size="sm" mt={4}>{t.any}</Text>}
      <List listStyleType="none" mt="sm" data-nearest>
        {grants.map((g, i) => (
          <List.Item key={`${g.type}:${g.id}#${g.role}`} className="app-line" classNames={{ itemWrapper: 'app-wide', itemLabel: 'app-wide' }}>
            <Group justify="space-between" wrap="nowrap">
              <div>
                <Text size="sm" fw={500}>{whereOf(g)}</Text>
                <Text size="xs" c="dimmed">{g.type === 'group' ? t.joinAbout : roleAbout(g.role, g.type, g.id)}</Text>
              </div>
              {button(g, i === 0)}
            </Group>
          </List.Item>
        ))}
      </List>
      {open && isWorkspace(open) && <Suspense fallback={null}><Shared grant={open} member={person} onClose={close} /></Suspense>}
      {open?.type === 'subscription' && <Suspense fallback={null}><Included grant={open} member={person} place={placeOf(open)} onClose={close} /></Suspense>}
      {open?.type === 'group' && <Suspense fallback={null}><Join group={open.id} member={person} place={placeOf(open)} onClose={close} /></Suspense>}
      <Confirm opened={open?.type === 'company'} onClose={() => setOpen(undefined)} title={t.confirm(name)} action={t.make(roleLabel('administrator'))} danger={false}
        onConfirm={async () => { await include.mutateAsync(); saved(t.made(name)); await again() }}>
        <Text size="sm">{t.effect(name)}</Text>
      </Confirm>
    </Paper>
  )
}

/** Has says which role somebody has on a workspace now. */
function Has({ id, user, name }: { id: string; user: string; name: string }) {
  const workspace = useWorkspace(id).data?.workspace
  const access = useAccess(id)
  const holders = useRead<ListAccessToResponseJson>(['holder', id, name], path('access') + query({ resource: `${workspace?.kind}:${id}`, permission: 'read', search: name }), can(workspace?.allowed, 'share'))
  if (!workspace || !access.data || !holders.data) return <Text size="sm" mt={4}>{t.any}</Text>
  // A role that has no effect at the moment is only among the entries.
  const held = holders.data.holders?.find((h) => h.person?.id === user)?.roles?.find((r) => r.on === workspace.kind) ?? access.data.entries?.find((e) => e.member?.user === user)
  return <Text size="sm" mt={4}>{held ? t.has(name, roleLabel(held.role), workspace.name ?? '', memberName(held.through)) : t.hasNone(name, workspace.name ?? '')}</Text>
}

function Shared({ grant, member, onClose }: { grant: Grant; member: MemberJson; onClose: () => void }) {
  return <Share workspace={useWorkspace(grant.id).data?.workspace} begin={{ member, role: grant.role }} onClose={onClose} />
}
