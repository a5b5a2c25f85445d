import { useState } from 'react'
import { Badge, Code, Group, Stack, Text, TextInput } from '@mantine/core'
import { useForm } from '@mantine/form'
import { del, post } from '../../api/client'
import type { DomainJson } from '../../api/gen/pemba/portal/v1/settings_pb'
import { faults } from '../../api/portal/fields'
import { path, useChange } from '../../api/portal/lists'
import { useDomains } from '../../api/portal/settings'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { DataTable, type Column } from '../../components/DataTable'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { FormFailure } from '../../components/FormFailure'
import { Loading } from '../../components/Loading'
import { WriteButton } from '../../components/WriteButton'
import { needed } from '../../lib/needed'
import { texts } from '../../lib/texts'

const t = texts.settings.domains

const state = (d: DomainJson): string => (!d.proved ? t.open : d.provedBy === 'operator' ? t.proved.operator : t.proved.dns)

const columns: Column<DomainJson>[] = [
  { id: 'domain', header: t.fields.domain, width: 'minmax(140px, 1fr)', cell: (d) => <span className="app-wrap">{d.domain}</span> },
  { id: 'state', header: t.fields.state, width: '170px', cell: (d) => <Badge variant="light" color={d.proved ? 'green' : 'gray'}>{state(d)}</Badge> },
  { id: 'record', phone: 'labeled', header: t.fields.record, width: 'minmax(180px, 1fr)', cell: (d) => <Code className="app-wrap">{d.recordName}</Code> },
  { id: 'value', phone: 'labeled', header: t.fields.value, width: 'minmax(220px, 2fr)', cell: (d) => <Code className="app-wrap">{d.recordValue}</Code> },
]

/** Domains are those of the company's addresses, and whether they are known to be its own. */
export function Domains() {
  const all = useDomains()
  const [proving, setProving] = useState<string>()
  const [releasing, setReleasing] = useState<string>()
  const release = useChange(() => del(path('domains', releasing ?? '')))
  const rows = all.data?.domains ?? []
  const actions = (d: DomainJson) => [d.proved
    ? { label: t.release, danger: true, onClick: () => setReleasing(d.domain) }
    : { label: t.check, onClick: () => setProving(d.domain) }]
  if (all.isPending) return <Loading rows={3} />
  if (all.isError) return <Refused error={all.error} what={t.reading} permission="manage_identity_providers" who={texts.settings.grants} retry={all.refetch} />
  const add = <WriteButton onClick={() => setProving('')}>{t.add}</WriteButton>
  return (
    <Stack>
      <Group justify="space-between" align="flex-start">
        <Text size="sm" maw={640}>{t.about}</Text>
        {rows.length > 0 && add}
      </Group>
      {rows.length === 0
        ? <Empty kind="nothing" title={t.none} action={add}>{t.noneHint}</Empty>
        : <DataTable label={texts.settings.tabs.domains} columns={columns} rows={rows} rowKey={(d) => d.domain ?? ''} rowName={(d) => d.domain ?? ''} actions={actions} />}
      <Dialog opened={proving !== undefined} onClose={() => setProving(undefined)} title={t.add} size="lg">
        {proving !== undefined && <Prove domain={proving} onClose={() => setProving(undefined)} />}
      </Dialog>
      <Confirm opened={!!releasing} onClose={() => setReleasing(undefined)} title={t.releaseTitle(releasing ?? '')} action={t.release} onConfirm={async () => { await release.mutateAsync(); saved(t.released(releasing ?? '')) }}>
        <Text size="sm">{t.releaseAbout}</Text>
      </Confirm>
    </Stack>
  )
}

/** Prove looks for the record of a domain; where there is none, the server says which one to add. */
function Prove({ domain, onClose }: { domain: string; onClose: () => void }) {
  const form = useForm({ initialValues: { domain }, validate: { domain: needed } })
  const prove = useChange((name: string) => post(path('domains'), { domain: name }))
  const send = async (name: string) => {
    try {
      await prove.mutateAsync(name)
      saved(t.done(name))
      onClose()
    } catch (e) {
      form.setErrors(faults(e, ['domain']))
    }
  }
  return (
    <DialogForm onCancel={onClose} onSubmit={form.onSubmit((v) => void send(v.domain.trim()))} action={t.check} dirty={form.isDirty()} ready busy={prove.isPending}>
      <TextInput label={t.fields.domain} description={t.hint} required data-autofocus {...form.getInputProps('domain')} />
      <FormFailure error={prove.error} what={t.check} errors={form.errors} labels={t.fields} />
    </DialogForm>
  )
}
