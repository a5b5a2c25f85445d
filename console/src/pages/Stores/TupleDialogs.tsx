import { useState } from 'react'
import { Text } from '@mantine/core'
import { isApiError } from '../../api/errors'
import { keptBansOf, sizeOf, type Outcome } from '../../api/plans'
import { useAddTuple, useDeleteTuples, useModel, type Key, type Scope } from '../../api/stores'
import { AllowGain } from '../../components/AllowGain'
import { saved } from '../../components/Announcer'
import { Gains } from '../../components/Comparison/Gains'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { KeptBans } from '../../components/KeptBans'
import { PlanStatus } from '../../components/Plan'
import { texts } from '../../lib/texts'
import { faultsOf, isEmpty, keyOf, keyParts, keyText, pick, tupleOf, type Fields } from './fields'
import { LinesInput, NameInput, PartInput } from './inputs'
import { conditionsFor } from './model'

const t = texts.stores.tuples

export function AddTuple({ scope, initial, onClose }: { scope: Scope; initial: Key; onClose: () => void }) {
  const [fields, set] = useState<Fields>(initial)
  const [typedCondition, setCondition] = useState('')
  const [tried, setTried] = useState(false)
  const model = useModel(scope)
  const add = useAddTuple(scope)
  const condition = typedCondition.trim()
  const given = pick(fields, condition ? [...keyParts, 'context'] : keyParts)
  const faults = faultsOf(given, keyParts)
  const draft = { fields, set, faults: tried ? faults : {} }
  const onSuccess = () => {
    saved(t.added)
    onClose()
  }
  const exists = isApiError(add.error) && add.error.reason === 'write_failed_due_to_invalid_input' // the server's advice is for programs
  return (
    <Dialog opened onClose={onClose} title={t.add}>
      <DialogForm action={texts.common.add} dirty={keyText(keyOf(fields)) !== keyText(initial) || condition !== ''} busy={add.isPending} onCancel={onClose}
        onSubmit={() => (isEmpty(faults) ? add.mutate(tupleOf(given, condition), { onSuccess }) : setTried(true))}>
        <PartInput part="user" scope={scope} draft={draft} openOnFocus={false} data-autofocus />
        <PartInput part="relation" scope={scope} draft={draft} direct />
        <PartInput part="object" scope={scope} draft={draft} />
        <NameInput label={t.condition} placeholder={t.noCondition} data={conditionsFor(model, given)} value={typedCondition} onChange={setCondition} />
        {condition && <LinesInput field="context" draft={draft} label={texts.stores.ask.context} description={t.contextHint} />}
        {add.isError && <Failure error={exists ? t.exists : add.error} what={t.adding} />}
      </DialogForm>
    </Dialog>
  )
}

type DeleteProps = { storeId: string; filter: Key; onDeleted: (outcome: Outcome) => void; onClose: () => void }

/** DeleteTuples deletes one tuple or all that match a filter, after it has shown how many they are. */
export function DeleteTuples({ storeId, filter, onDeleted, onClose }: DeleteProps) {
  const remove = useDeleteTuples(storeId, filter, onDeleted)
  const matches = remove.plan ? sizeOf(remove.plan.plan) : 0
  const noEffect = remove.plan && keptBansOf(remove.plan.plan) > 0 ? texts.plan.nothing : t.noMatch
  return (
    <Dialog opened onClose={onClose} title={t.deleteTitle}>
      <DialogForm action={texts.common.delete} danger dirty={false} ready={matches > 0} busy={remove.writing} onCancel={onClose} onSubmit={() => remove.confirm(onClose)}>
        <div>{keyParts.map((part) => <Text key={part} size="sm">{texts.stores.fields[part]}: {filter[part] ? <span className="app-mono">{filter[part].replace(/:$/, ':…')}</span> : t.any}</Text>)}</div>
        <PlanStatus of={remove} what={t.counting} />
        {remove.plan && <KeptBans of={remove.plan.plan} stage="planned" />}
        <AllowGain of={remove} />
        {remove.plan && <Gains of={remove.plan} stage="planned" />}
        {remove.plan && <Text size="sm" role="status">{matches > 0 ? t.deleteEffect(matches) : noEffect}</Text>}
        {remove.error && <Failure error={remove.error} what={texts.common.delete} />}
      </DialogForm>
    </Dialog>
  )
}
