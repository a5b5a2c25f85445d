import { useState } from 'react'
import { Text } from '@mantine/core'
import { isApiError } from '../../api/errors'
import { update } from '../../api/relationships'
import { addTuple, relationshipFilterOf, relationshipOf, useModel, type Key, type Scope, type Tuple } from '../../api/stores'
import { deleteMatching, useWrite, type Outcome, type Write } from '../../api/writes'
import { ChangeForm } from '../../components/ChangeForm'
import { Dialog } from '../../components/Dialog'
import { Failure } from '../../components/Failure'
import { texts } from '../../lib/texts'
import { Delete } from '../Relationships/Delete'
import { faultsOf, isEmpty, keyOf, keyParts, keyText, pick, tupleOf, type Fields } from './fields'
import { LinesInput, NameInput, PartInput } from './inputs'
import { conditionsFor } from './model'

const t = texts.stores.tuples

type Props = { scope: Scope; onOutcome: (o: Outcome) => void; onClose: () => void }

const adding = (scope: Scope, tuple: Tuple): Write => ({
  proposal: { write: { updates: [update('touch', relationshipOf(tuple))] }, storeId: scope.storeId },
  unplanned: scope.modelId !== '', // a plan checks the tuple against the newest model
  run: (_, { headers }) => addTuple(scope, tuple, { headers }).then(() => ({ count: 1 })),
  report: () => t.added,
})

export function AddTuple({ scope, initial, banning, onOutcome, onClose }: Props & { initial: Key; banning?: boolean }) {
  const [fields, set] = useState<Fields>(initial)
  const [typedCondition, setCondition] = useState('')
  const [tried, setTried] = useState(false)
  const model = useModel(scope)
  const condition = typedCondition.trim()
  const given = pick(fields, condition ? [...keyParts, 'context'] : keyParts)
  const faults = faultsOf(given, keyParts)
  const draft = { fields, set, faults: tried ? faults : {} }
  const add = useWrite(isEmpty(faults) ? adding(scope, tupleOf(given, condition)) : undefined, onOutcome)
  const exists = isApiError(add.error) && add.error.reason === 'write_failed_due_to_invalid_input' // the server's advice is for programs
  return (
    <Dialog opened onClose={onClose} title={banning ? texts.plan.banTitle : t.add} size="lg">
      <ChangeForm typed change={add} action={texts.common.add} dirty={keyText(keyOf(fields)) !== keyText(initial) || condition !== ''}
        failure={exists ? <Failure error={t.exists} what={t.add} /> : undefined} onSubmit={() => setTried(true)} onClose={onClose}>
        {banning && <Text size="sm">{texts.plan.banHint}</Text>}
        <PartInput part="user" scope={scope} draft={draft} openOnFocus={false} data-autofocus={!banning || undefined} />
        <PartInput part="relation" scope={scope} draft={draft} direct {...(banning ? { placeholder: '', 'data-autofocus': true } : {})} />
        <PartInput part="object" scope={scope} draft={draft} />
        <NameInput label={t.condition} placeholder={t.noCondition} data={conditionsFor(model, given)} value={typedCondition} onChange={setCondition} />
        {condition && <LinesInput field="context" draft={draft} label={texts.stores.ask.context} description={t.contextHint} />}
      </ChangeForm>
    </Dialog>
  )
}

/** DeleteTuples deletes one tuple, or all that match a filter. */
export function DeleteTuples({ scope, filter, onOutcome, onClose }: Props & { filter: Key }) {
  return (
    <Dialog opened onClose={onClose} title={t.deleteTitle} size="lg">
      <Delete write={deleteMatching(relationshipFilterOf(filter), scope.storeId)} stoppable onOutcome={onOutcome} onClose={onClose}
        adding={({ subject, resource }, onBanned, close) => <AddTuple banning scope={scope} initial={{ user: subject, relation: '', object: resource }} onOutcome={onBanned} onClose={close} />}>
        <div>{keyParts.map((part) => <Text key={part} size="sm">{texts.stores.fields[part]}: {filter[part] ? <span className="app-mono">{filter[part].replace(/:$/, ':…')}</span> : t.any}</Text>)}</div>
      </Delete>
    </Dialog>
  )
}
