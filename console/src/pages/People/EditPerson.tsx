import { useState } from 'react'
import { useForm } from '@mantine/form'
import { useDebouncedValue } from '@mantine/hooks'
import { useQuery } from '@tanstack/react-query'
import { patch, post } from '../../api/client'
import type { WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { PreviewResponseJson, UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { path, useChange } from '../../api/portal/lists'
import { userName, useUser } from '../../api/portal/people'
import { Dialog } from '../../components/Dialog'
import { Failure } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { Effects } from '../../components/portal/Effects'
import { savedWith, withdrawLink } from '../../components/portal/HandOver'
import { RestoreRoles } from '../../components/portal/Returning'
import { StoredForm } from '../../components/portal/StoredForm'
import { Successors } from '../../components/portal/Successors'
import { changed } from '../../lib/changed'
import { needed } from '../../lib/needed'
import { texts } from '../../lib/texts'
import { wellFormed } from './email'
import { fieldNames, PersonFields, type Fields } from './PersonFields'

const t = texts.company

/** EditPerson changes what is kept of a person; what somebody else changed meanwhile is shown first. */
export function EditPerson({ user, onClose }: { user: UserJson | undefined; onClose: () => void }) {
  return (
    <Dialog opened={!!user} onClose={onClose} title={t.form.editTitle(userName(user))} size="lg">
      {user && <Fresh id={user.id ?? ''} onClose={onClose} />}
    </Dialog>
  )
}

function Fresh({ id, onClose }: { id: string; onClose: () => void }) {
  const one = useUser(id)
  if (one.isPending) return <Loading rows={3} />
  if (one.isError) return <Failure error={one.error} what={t.people.reading} retry={one.refetch} />
  return <Form stored={one.data.user ?? {}} onClose={onClose} />
}

type TitleProps = { id: string; was: string; title: string; successors: string[]; onSuccessors: (ids: string[]) => void; restore: boolean; onRestore: (restore: boolean) => void }

/** OtherTitle says who drops out of which service by another job title, before it is saved. */
function OtherTitle({ id, was, title, successors, onSuccessors, restore, onRestore }: TitleProps) {
  const [asked] = useDebouncedValue(title, 300)
  const change = { jobTitle: asked, successors, restoreRoles: restore }
  const preview = useQuery({
    queryKey: ['portal', 'retitling', id, change],
    queryFn: ({ signal }) => post<PreviewResponseJson>(path('users', id, 'preview'), change, { signal }),
    enabled: asked !== was,
    placeholderData: (before) => before,
    retry: false,
  })
  if (asked === was || !preview.data?.effects?.length) return null
  return (
    <>
      <Effects effects={preview.data.effects} refused={!preview.data.allowed} />
      <RestoreRoles effects={preview.data.effects} restore={restore} onRestore={onRestore} />
      <Successors of={preview.data.successions ?? []} value={successors} onChange={onSuccessors} />
    </>
  )
}

const fieldsOf = (u: UserJson): Fields => ({ email: u.email ?? '', givenName: u.givenName ?? '', surname: u.surname ?? '', jobTitle: u.jobTitle ?? '', managerEmail: u.managerEmail ?? '' })

/** stored is the newest that is known, also while the form is open; what was loaded first is what the form changes. */
function Form({ stored, onClose }: { stored: UserJson; onClose: () => void }) {
  const form = useForm({
    initialValues: { ...fieldsOf(stored), version: stored.version ?? '0' },
    validate: { email: (e) => (wellFormed(e) ? null : t.form.mistyped), givenName: needed },
  })
  const before = form.getInitialValues()
  const [successors, setSuccessors] = useState<string[]>([])
  const [restoreRoles, setRestoreRoles] = useState(false)
  const update = useChange((v: typeof form.values) => patch<WrittenJson>(path('users', stored.id ?? ''), { ...changed(before, v, fieldNames), ifVersion: v.version, successors, restoreRoles }))
  const save = async (v: typeof form.values) => {
    const written = await update.mutateAsync(v)
    if (written.effects?.some((e) => e.kind === 'link_needed')) withdrawLink(stored.id)
    savedWith(t.people.saved(userName({ ...stored, ...v })), written)
  }
  return (
    <StoredForm form={form} stored={{ ...fieldsOf(stored), version: stored.version ?? '0' }} onSave={save} onClose={onClose} fresh={false} labels={t.fields} compared={fieldNames} meanwhile={t.form.changedMeanwhile}>
      <PersonFields form={form} own={before.email} />
      <OtherTitle id={stored.id ?? ''} was={before.jobTitle} title={form.values.jobTitle} successors={successors} onSuccessors={setSuccessors} restore={restoreRoles} onRestore={setRestoreRoles} />
    </StoredForm>
  )
}
