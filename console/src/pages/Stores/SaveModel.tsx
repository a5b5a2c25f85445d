import { Text } from '@mantine/core'
import { useChange, writeModel } from '../../api/stores'
import { saved } from '../../components/Announcer'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { texts } from '../../lib/texts'
import { Plan } from './Plan'

const t = texts.stores.editor

type Props = { storeId: string; model: string; /** base is the id of the model that was edited. */ base: string; onSaved: () => void; onClose: () => void }

/** SaveModel shows the plan for a model, and writes it. */
export function SaveModel({ storeId, model, base, onSaved, onClose }: Props) {
  const save = useChange(async (json: string) => {
    await writeModel(storeId, json, base)
    saved(t.saved)
    onSaved() // before the store is read again, or the editor would report its own model as a conflict
  })
  return (
    <Dialog opened onClose={onClose} title={t.save} size="xl">
      <DialogForm action={t.save} dirty={false} busy={save.isPending} onCancel={onClose} onSubmit={() => save.mutate(model)}>
        <Text size="sm">{base ? t.effect : t.first} {t.notStored}</Text>
        {base && <Plan model={model} newest={base} />}
        {save.isError && <Failure error={save.error} what={t.save} />}
      </DialogForm>
    </Dialog>
  )
}
