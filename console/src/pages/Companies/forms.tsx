import type { ReactNode } from 'react'
import { Fieldset, Select, SimpleGrid, TextInput } from '@mantine/core'
import { useForm, type UseFormReturnType } from '@mantine/form'
import { patch, post } from '../../api/client'
import type { CompanyJson, CreateCompanyResponseJson } from '../../api/gen/pemba/portal/v1/operator_pb'
import { faults } from '../../api/portal/fields'
import { path, useChange } from '../../api/portal/lists'
import { allServices, serviceName } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { DialogForm } from '../../components/DialogForm'
import { FormFailure } from '../../components/FormFailure'
import { handOver } from '../../components/portal/HandOver'
import { count, plural } from '../../lib/format'
import { needed } from '../../lib/needed'
import { texts } from '../../lib/texts'

const t = texts.companies
const labels = {
  name: t.name, id: t.id, administratorEmail: texts.portal.email, administratorGivenName: texts.portal.givenName, administratorSurname: texts.portal.surname,
  service: texts.company.service, licences: t.licences, ownerEmail: t.owner,
}
const maxLicences = 2 ** 32 - 1

// A number input would drop characters that it does not accept, and turn "1.5" into 15.
function licenceError(text: string): string | null {
  if (!/^\d+$/.test(text.trim()) || Number(text) < 1) return t.atLeast(count(1))
  return Number(text) > maxLicences ? t.atMost(count(maxLicences)) : null
}

type Props = { company: CompanyJson; onClose: () => void }

/** OperatorForm submits a form, and shows the server's errors at their fields. */
function OperatorForm<V extends Record<string, unknown>>({ form, action, send, onClose, children }: { form: UseFormReturnType<V>; action: string; send: () => Promise<void>; onClose: () => void; children: ReactNode }) {
  const change = useChange(send)
  const submit = () => change.mutate(undefined, { onSuccess: onClose, onError: (e) => form.setErrors(faults(e, Object.keys(form.values))) })
  return (
    <DialogForm onCancel={onClose} onSubmit={form.onSubmit(submit)} action={action} dirty={form.isDirty()} busy={change.isPending}>
      {children}
      <FormFailure error={change.error} what={action} errors={form.errors} labels={labels} />
    </DialogForm>
  )
}

export function CreateCompany({ onClose }: Pick<Props, 'onClose'>) {
  const form = useForm({
    initialValues: { name: '', id: '', administratorEmail: '', administratorGivenName: '', administratorSurname: '' },
    validate: { name: needed, administratorEmail: needed, administratorGivenName: needed },
  })
  const send = async () => {
    const { activationLink } = await post<CreateCompanyResponseJson>(path('operator', 'companies'), form.values)
    saved(t.created(form.values.name))
    handOver(activationLink, form.values.administratorEmail)
  }
  return (
    <OperatorForm form={form} action={t.create} send={send} onClose={onClose}>
      <TextInput label={labels.name} required data-autofocus {...form.getInputProps('name')} />
      <TextInput label={labels.id} description={t.idHint} {...form.getInputProps('id')} />
      <Fieldset legend={t.administrator}>
        <TextInput label={labels.administratorEmail} type="email" required {...form.getInputProps('administratorEmail')} />
        <SimpleGrid cols={{ base: 1, xs: 2 }} mt="sm">
          <TextInput label={labels.administratorGivenName} required {...form.getInputProps('administratorGivenName')} />
          <TextInput label={labels.administratorSurname} {...form.getInputProps('administratorSurname')} />
        </SimpleGrid>
      </Fieldset>
    </OperatorForm>
  )
}

export function AddSubscription({ company, onClose }: Props) {
  const offered = allServices.filter((s) => !company.services?.includes(s))
  const form = useForm({ initialValues: { service: offered[0], licences: '', ownerEmail: '' }, validate: { licences: licenceError, ownerEmail: needed } })
  const send = async () => {
    await post(path('operator', 'subscriptions'), { ...form.values, companyId: company.id, licences: Number(form.values.licences) })
    saved(t.subscribed(company.name ?? '', serviceName(form.values.service)))
  }
  return (
    <OperatorForm form={form} action={t.subscribe} send={send} onClose={onClose}>
      <Select label={labels.service} allowDeselect={false} data-autofocus data={offered.map((s) => ({ value: s, label: serviceName(s) }))} {...form.getInputProps('service')} />
      <TextInput label={labels.licences} inputMode="numeric" required {...form.getInputProps('licences')} />
      <TextInput label={labels.ownerEmail} description={t.ownerHint} type="email" required {...form.getInputProps('ownerEmail')} />
    </OperatorForm>
  )
}

export function ChangeLicences({ company: { subscriptions = [] }, onClose }: Props) {
  const find = (id: string) => subscriptions.find((s) => s.id === id)
  const valuesOf = (id = '') => ({ id, licences: String(find(id)?.licences ?? '') })
  const form = useForm({ initialValues: valuesOf(subscriptions[0]?.id), validate: { licences: licenceError } })
  const chosen = find(form.values.id)
  const used = chosen?.licencesUsed ?? 0
  const exceeded = !chosen?.endedAt && !licenceError(form.values.licences) && Number(form.values.licences) < used
  const send = async () => {
    await patch(path('operator', 'subscriptions', form.values.id), { licences: Number(form.values.licences) })
    saved(t.changed(serviceName(chosen?.service), plural(form.values.licences, 'license')))
  }
  return (
    <OperatorForm form={form} action={texts.common.save} send={send} onClose={onClose}>
      <Select label={labels.service} allowDeselect={false} data-autofocus data={subscriptions.map((s) => ({ value: s.id ?? '', label: serviceName(s.service) }))}
        value={form.values.id} onChange={(id) => form.setValues(valuesOf(id ?? ''))} />
      <TextInput label={labels.licences} description={exceeded ? t.excess(count(used)) : t.inUse(count(used))} inputMode="numeric" required {...form.getInputProps('licences')} />
    </OperatorForm>
  )
}
