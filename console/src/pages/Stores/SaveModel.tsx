import { Text } from '@mantine/core'
import { usePlannedChange } from '../../api/plans'
import { writeModel } from '../../api/stores'
import { saved } from '../../components/Announcer'
import { ChangeForm } from '../../components/ChangeForm'
import { Dialog } from '../../components/Dialog'
import { texts } from '../../lib/texts'
import { Plan } from './Plan'

const t = texts.stores.editor

type Props = { storeId: string; model: string; /** base is the id of the model that was edited. */ base: string; onSaved: () => void; onClose: () => void }

/** SaveModel shows the plan for a model, and writes it. */
export function SaveModel({ storeId, model, base, onSaved, onClose }: Props) {
  const save = usePlannedChange({ input: model, plan: () => Promise.resolve({ plan: {} }), write: async (_, { headers }) => {
    await writeModel(storeId, model, base, { headers })
    saved(t.saved)
    onSaved() // before the store is read again, or the editor would report its own model as a conflict
  } })
  return (
    <Dialog opened onClose={onClose} title={t.save} size="xl">
      <ChangeForm change={save} action={t.save} onClose={onClose}>
        <Text size="sm">{base ? t.effect : t.first} {t.notStored}</Text>
        {base && <Plan model={model} newest={base} />}
      </ChangeForm>
    </Dialog>
  )
}
