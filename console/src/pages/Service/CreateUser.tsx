import { Select, SimpleGrid, Text, TextInput } from '@mantine/core'
import { useForm } from '@mantine/form'
import { post } from '../../api/client'
import type { CreateSubscriptionUserResponseJson, SubscriptionJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { faults } from '../../api/portal/fields'
import { path, useChange } from '../../api/portal/lists'
import { invitationLink } from '../../api/portal/people'
import { can, roleLabel } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { handOver } from '../../components/portal/HandOver'
import { needed } from '../../lib/needed'
import { texts } from '../../lib/texts'

const t = texts.portal

/** CreateUser creates a company user and includes them in one transaction. */
export function CreateUser({ of: s, opened, onClose }: { of: SubscriptionJson; opened: boolean; onClose: () => void }) {
  return <Dialog opened={opened} onClose={onClose} title={t.service.create} size="lg">{opened && <Form of={s} onClose={onClose} />}</Dialog>
}

function Form({ of: s, onClose }: { of: SubscriptionJson; onClose: () => void }) {
  const form = useForm({ initialValues: { email: '', givenName: '', surname: '', jobTitle: '', managerEmail: '', role: 'user' }, validate: { email: needed, givenName: needed } })
  const create = useChange((v: typeof form.values) => post<CreateSubscriptionUserResponseJson>(path('subscriptions', s.id ?? '') + '/users:create', v))
  const submit = async (v: typeof form.values) => {
    try {
      const { link, userId } = await create.mutateAsync(v)
      saved(`${t.service.included}: ${v.givenName} ${v.surname}`)
      onClose()
      handOver(await invitationLink(link, userId), `${v.givenName} ${v.surname}`.trim(), userId)
    } catch (e) {
      form.setErrors(faults(e, Object.keys(v)))
    }
  }
  const unplaced = create.error && !Object.values(form.errors).some(Boolean)
  return (
    <DialogForm onCancel={onClose} onSubmit={form.onSubmit((v) => void submit(v))} action={t.service.create} dirty={form.isDirty()} busy={create.isPending}>
      <Text size="sm">{t.service.createAbout}</Text>
      <TextInput label={t.email} type="email" required data-autofocus {...form.getInputProps('email')} />
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <TextInput label={t.givenName} required {...form.getInputProps('givenName')} />
        <TextInput label={t.surname} {...form.getInputProps('surname')} />
        <TextInput label={texts.company.fields.jobTitle} {...form.getInputProps('jobTitle')} />
        <TextInput label={texts.company.fields.managerEmail} type="email" {...form.getInputProps('managerEmail')} />
      </SimpleGrid>
      <Select label={t.role} allowDeselect={false} data={['user', 'viewer', ...(can(s.allowed, 'set_owner') ? ['owner'] : [])].map((r) => ({ value: r, label: roleLabel(r) }))} {...form.getInputProps('role')} />
      {unplaced && <Failure error={create.error} what={t.service.create} />}
    </DialogForm>
  )
}
