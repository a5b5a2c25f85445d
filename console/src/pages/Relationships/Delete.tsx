import { useState, type ReactNode } from 'react'
import { Text } from '@mantine/core'
import { causeOf } from '../../api/messages'
import { deleteObject, useWrite, type Outcome, type Write } from '../../api/writes'
import { ChangeForm } from '../../components/ChangeForm'
import type { Gainer } from '../../components/Comparison/Gains'
import { ObjectInput } from '../../components/ObjectInput'
import { PlanSummary } from '../../components/Plan'
import { faultOf } from '../../lib/faults'
import { parseObject } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

const t = texts.relationships

export type DeleteProps = {
  /** adding renders the dialog with which the user can ban somebody who would gain. */
  adding?: (gainer: Gainer, onOutcome: (o: Outcome) => void, onClose: () => void) => ReactNode
  onOutcome: (o: Outcome) => void
  onClose: () => void
}
type Props = DeleteProps & { write: Write | undefined; examples?: number; stoppable?: boolean; onSubmit?: () => void; children: ReactNode }

/** Delete is the form of every delete, in the main schema and in a store. */
export function Delete({ write, examples, adding, onOutcome, ...form }: Props) {
  const [deleted, setDeleted] = useFollowing<Outcome | undefined>(JSON.stringify([write?.proposal]), undefined)
  const change = useWrite(write, (o) => {
    setDeleted(o)
    onOutcome(o)
  })
  const [gainer, setGainer] = useState<Gainer>()
  const namesNoRelation = write?.proposal.write.deletes?.every((f) => !f.optionalRelation)
  const onBanned = (ban: Outcome) => {
    change.setAllowed([]) // which also drops the error; an allowed gain would delete the new ban
    if (!deleted?.revision) return onOutcome(ban)
    // The result of an incomplete delete stays, with its Undo.
    const error = causeOf(deleted.error) === 'lifted_ban' ? undefined : deleted.error
    onOutcome({ ...deleted, text: `${deleted.text} ${texts.plan.bannedSince}`, error })
  }
  const replan = () => {
    setGainer(undefined)
    change.replan()
  }
  const summary = <PlanSummary of={change.plan} examples={examples} />
  return (
    <>
      <ChangeForm danger change={change} action={t.delete} summary={summary} onBan={namesNoRelation ? setGainer : undefined} {...form} />
      {gainer && adding?.(gainer, onBanned, replan)}
    </>
  )
}

/** DeleteObject deletes all relationships of one object. */
export function DeleteObject(props: DeleteProps) {
  const [object, setObject] = useState('')
  const [tried, setTried] = useFollowing(object, false)
  const fault = faultOf(parseObject, object)
  const input = { label: t.deleteObject.label, placeholder: 'user:maria', error: tried ? fault : undefined }
  return (
    <Delete {...props} write={fault ? undefined : deleteObject(object)} onSubmit={() => setTried(true)}>
      <Text size="sm">{t.deleteObject.about}</Text>
      <ObjectInput first kind="resource" value={object} onChange={setObject} {...input} />
    </Delete>
  )
}
