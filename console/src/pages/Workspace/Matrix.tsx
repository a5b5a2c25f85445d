import { useState } from 'react'
import { Button, Group, Stack, Text } from '@mantine/core'
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { DiagramJson, GetPermissionMatrixResponseJson } from '../../api/gen/pemba/portal/v1/diagrams_pb'
import type { WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { path, usePaged } from '../../api/portal/lists'
import { memberName } from '../../api/portal/words'
import { searchCandidates, useAccess } from '../../api/portal/workspaces'
import { Dialog } from '../../components/Dialog'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { MemberPicker } from '../../components/portal/MemberPicker'
import { SearchField } from '../../components/SearchField'
import { texts } from '../../lib/texts'
import { Ticks } from './Ticks'

const t = texts.portal.diagram
const offered = 8 // people of the model who can be chosen without a search

type Props = { workspace: WorkspaceJson; diagram?: DiagramJson | undefined }

/** Matrix shows what a person may do on each diagram of a model, or on one diagram each person with a role. */
export function Matrix({ opened, onClose, ...of }: Props & { opened: boolean; onClose: () => void }) {
  const title = of.diagram ? `${t.matrix}: ${of.diagram.name ?? ''}` : t.matrix
  return <Dialog opened={opened} onClose={onClose} title={title} size={1100}>{opened && <Body {...of} />}</Dialog>
}

function Body({ workspace: w, diagram }: Props) {
  const [person, setPerson] = useState<MemberJson[]>([])
  const user = person[0]?.user ?? ''
  const present = (useAccess(w.id ?? '').data?.entries ?? []).flatMap((e) => (e.member?.user ? [e.member] : [])).slice(0, offered)
  const people = async (search: string, signal: AbortSignal) => ((await searchCandidates(w.id ?? '', search, signal)).members ?? []).filter((m) => m.user)
  return (
    <Stack>
      <Text size="sm">{diagram ? t.matrixPeople : t.matrixAbout}</Text>
      {!diagram && <MemberPicker label={t.person} value={person} onChange={(m) => setPerson(m.slice(-1))} of={`matrix ${w.id}`} search={people} first />}
      {!diagram && <Group gap={6}>{present.map((m) => <Button key={m.user} size="compact-sm" variant={m.user === user ? 'light' : 'default'} aria-pressed={m.user === user} onClick={() => setPerson([m])}>{memberName(m)}</Button>)}</Group>}
      {(diagram ?? user) && <Rights key={user} workspace={w.id ?? ''} user={user} diagram={diagram?.id ?? ''} />}
    </Stack>
  )
}

function Rights({ workspace, user, diagram }: { workspace: string; user: string; diagram: string }) {
  const [search, setSearch] = useState('')
  const all = usePaged(path('workspaces', workspace, 'matrix'), { userId: user, diagramId: diagram, search, 'paging.size': 50 }, (a: GetPermissionMatrixResponseJson) => a.rows)
  const permissions = all.first?.permissions ?? []
  const rows = all.rows.map((r) => ({ name: r.name ?? '', user: user || (r.id ?? ''), resource: `diagram:${diagram || r.id}`, holds: r.holds ?? [] }))
  return (
    <Stack gap="xs">
      <SearchField label={texts.common.search} value={search} onChange={setSearch} />
      {all.isPending && <Loading />}
      {all.isError && <Refused error={all.error} what={t.matrix} permission="share" retry={all.refetch} />}
      {all.isSuccess && all.rows.length === 0 && <Empty kind={search ? 'noMatch' : 'nothing'} title={search ? texts.portal.workspace.noMatch : t.matrixNone} />}
      {rows.length > 0 && <Ticks label={t.matrix} permissions={permissions} rows={rows} />}
      {all.hasNextPage && <Button variant="default" loading={all.isFetchingNextPage} onClick={all.more}>{texts.pictures.access.load}</Button>}
    </Stack>
  )
}
