import { useState } from 'react'
import { Button, Checkbox, Code, Group, Stack, Text, TextInput } from '@mantine/core'
import { useForm } from '@mantine/form'
import { del, post } from '../../api/client'
import type { CreateScimTokenResponseJson, ScimTokenJson } from '../../api/gen/pemba/portal/v1/scim_pb'
import { faults } from '../../api/portal/fields'
import { path, useChange } from '../../api/portal/lists'
import { useScimTokens } from '../../api/portal/settings'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { DataTable, type Column } from '../../components/DataTable'
import { Dialog } from '../../components/Dialog'
import { DialogButtons } from '../../components/DialogButtons'
import { DialogForm } from '../../components/DialogForm'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { FormFailure } from '../../components/FormFailure'
import { Loading } from '../../components/Loading'
import { Secret } from '../../components/portal/Secret'
import { Terms } from '../../components/Terms'
import { When } from '../../components/When'
import { WriteButton } from '../../components/WriteButton'
import { needed } from '../../lib/needed'
import { texts } from '../../lib/texts'

const t = texts.settings.directory
const called = (p: ScimTokenJson['creator']) => `${p?.givenName ?? ''} ${p?.surname ?? ''}`.trim() || p?.email

const columns: Column<ScimTokenJson>[] = [
  { id: 'name', header: texts.company.name, width: 'minmax(140px, 2fr)', cell: (k) => k.name },
  { id: 'successor', phone: 'folded', header: t.successor, width: 'minmax(140px, 2fr)', cell: (k) => called(k.successor) },
  { id: 'creator', header: t.creator, width: 'minmax(140px, 2fr)', cell: (k) => called(k.creator) },
  { id: 'created', header: texts.company.created, width: '170px', cell: (k) => <When at={k.createdAt} /> },
  { id: 'seen', phone: 'labeled', header: texts.company.sessions.seen, width: '170px', cell: (k) => <When at={k.seenAt} /> },
]

/** Directory has the tokens by which the company's own directory keeps its people and groups. */
export function Directory() {
  const all = useScimTokens()
  const [adding, setAdding] = useState(false)
  const [made, setMade] = useState<CreateScimTokenResponseJson>()
  const [revoking, setRevoking] = useState<ScimTokenJson>()
  const revoke = useChange((id: string) => del(path('scim-tokens', id)))
  if (all.isPending) return <Loading rows={3} />
  if (all.isError) return <Refused error={all.error} what={t.reading} permission="manage_identity_providers" who={texts.settings.grants} retry={all.refetch} />
  const rows = all.data.tokens ?? []
  const add = <WriteButton onClick={() => setAdding(true)}>{t.add}</WriteButton>
  return (
    <Stack>
      <Group justify="space-between" align="flex-start">
        <div><Text size="sm">{t.about}</Text><Text size="sm" c="dimmed" className="app-wrap">{t.url} <Code>{all.data.url}</Code></Text></div>
        {rows.length > 0 && add}
      </Group>
      {rows.length === 0
        ? <Empty kind="nothing" title={t.none} action={add}>{t.noneHint}</Empty>
        : <DataTable label={texts.settings.tabs.directory} columns={columns} rows={rows} rowKey={(k) => k.id ?? ''} rowName={(k) => k.name ?? ''} actions={(k) => [{ label: t.revoke, danger: true, onClick: () => setRevoking(k) }]} />}
      <Dialog opened={adding} onClose={() => setAdding(false)} title={t.add}>{adding && <Create onMade={setMade} onClose={() => setAdding(false)} />}</Dialog>
      <Dialog opened={!!made} title={t.made} size="lg">
        <Stack>
          <Terms of={[[t.url, made?.url]]} />
          <Secret title={t.secret} value={made?.secret ?? ''} />
          <DialogButtons><Button data-autofocus onClick={() => setMade(undefined)}>{texts.common.iHaveIt}</Button></DialogButtons>
        </Stack>
      </Dialog>
      <Confirm opened={!!revoking} onClose={() => setRevoking(undefined)} title={t.revokeTitle(revoking?.name ?? '')} action={t.revoke} onConfirm={async () => { await revoke.mutateAsync(revoking?.id ?? ''); saved(t.revoked) }}>
        <Text size="sm">{t.revokeAbout}</Text>
      </Confirm>
    </Stack>
  )
}

function Create({ onMade, onClose }: { onMade: (m: CreateScimTokenResponseJson) => void; onClose: () => void }) {
  const form = useForm({ initialValues: { name: '', noInvitations: false, newDirectory: false }, validate: { name: needed } })
  const create = useChange((v: typeof form.values) => post<CreateScimTokenResponseJson>(path('scim-tokens'), v))
  const submit = async (v: typeof form.values) => {
    try {
      onMade(await create.mutateAsync(v))
      onClose()
    } catch (e) {
      form.setErrors(faults(e, ['name']))
    }
  }
  return (
    <DialogForm onSubmit={form.onSubmit((v) => void submit(v))} onCancel={onClose} action={t.add} dirty={form.isDirty()} busy={create.isPending}>
      <TextInput label={texts.company.name} description={t.nameHint} required data-autofocus {...form.getInputProps('name')} />
      <Checkbox label={t.silent} description={t.silentHint} {...form.getInputProps('noInvitations', { type: 'checkbox' })} />
      <Checkbox label={t.replaces} description={t.replacesHint} {...form.getInputProps('newDirectory', { type: 'checkbox' })} />
      <Text size="sm">{t.leavers}</Text>
      <Text size="sm">{t.lifetime}</Text>
      <FormFailure error={create.error} what={t.add} errors={form.errors} labels={{ name: texts.company.name }} />
    </DialogForm>
  )
}
