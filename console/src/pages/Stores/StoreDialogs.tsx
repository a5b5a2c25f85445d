import { useState } from 'react'
import { Text, TextInput } from '@mantine/core'
import { useDeleteStore, useSaveStore, useStore, type Store } from '../../api/stores'
import { saved } from '../../components/Announcer'
import { Confirm } from '../../components/Confirm'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { texts } from '../../lib/texts'

const t = texts.stores
type Named = Pick<Store, 'id' | 'name'>

/** isName repeats the rule of OpenFGA's API, whose own message only quotes the pattern. */
export const isName = (text: string): boolean => /^[\w .\-/^&@]{3,64}$/.test(text)

/** NameStore renames a store or, without one, creates one. */
export function NameStore({ store, onClose, onSaved }: { store?: Named; onClose: () => void; onSaved?: (store: Store) => void }) {
  const before = store?.name ?? ''
  const [name, setName] = useState(before)
  const [tried, setTried] = useState(false)
  const save = useSaveStore(store?.id)
  const valid = isName(name.trim())
  const onSuccess = (result: Store) => {
    saved(t.saved(result.name))
    onClose()
    onSaved?.(result)
  }
  return (
    <Dialog opened onClose={onClose} title={store ? t.renameTitle(before) : t.create}>
      <DialogForm action={store ? t.rename : t.create} dirty={name !== before} busy={save.isPending} onCancel={onClose}
        onSubmit={() => (valid ? save.mutate(name.trim(), { onSuccess }) : setTried(true))}>
        <TextInput label={t.name} value={name} onChange={(e) => setName(e.currentTarget.value)} error={tried && !valid && t.nameRule} autoComplete="off" data-autofocus />
        {save.isError && <Failure error={save.error} what={t.saving} />}
      </DialogForm>
    </Dialog>
  )
}

/** DeleteStore shows the id too, because several stores can have one name. */
export function DeleteStore({ store, onClose, onDeleted }: { store: Named; onClose: () => void; onDeleted?: () => void }) {
  const tuples = useStore(store.id).data?.tuples
  const remove = useDeleteStore(store.id)
  const confirm = async () => {
    await remove.mutateAsync()
    saved(t.deleted(store.name))
    onDeleted?.()
  }
  const typeable = store.name.trim().replace(/\s+/g, ' ') // as the page shows it
  return (
    <Confirm opened onClose={onClose} title={t.deleteTitle(store.name)} action={t.delete} typeName={typeable || store.id} onConfirm={confirm}>
      <Text size="sm" className="app-mono" mb="xs">{store.id}</Text>
      <Text size="sm">{t.deleteEffect(tuples)}</Text>
    </Confirm>
  )
}
