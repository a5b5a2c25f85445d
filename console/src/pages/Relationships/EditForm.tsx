import { useState } from 'react'
import { Select, Text, Textarea } from '@mantine/core'
import { stored } from '../../api/browse'
import { isApiError, ownError } from '../../api/errors'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import { useMe } from '../../api/me'
import { update, write, type Operation } from '../../api/relationships'
import { definitionOf, useOutline } from '../../api/schema'
import { useWrite, type Outcome, type Write } from '../../api/writes'
import { ChangeForm } from '../../components/ChangeForm'
import { DateInput } from '../../components/DateInput'
import { Dialog } from '../../components/Dialog'
import { Failure } from '../../components/Failure'
import { FormFailure } from '../../components/FormFailure'
import { ObjectInput } from '../../components/ObjectInput'
import { Conflict } from '../../components/Outcome'
import { Said } from '../../components/Said'
import { faultOf } from '../../lib/faults'
import { exactly } from '../../lib/filter'
import { localTime } from '../../lib/moment'
import { isSame, keyText, objectText, parseContext, parseObject, parseSubject, subjectText } from '../../lib/relationship'
import { texts } from '../../lib/texts'

const t = texts.relationships
const labels = { resource: texts.workbench.check.resource, relation: t.columns.relation, subject: texts.workbench.check.subject, values: t.values, expires: t.expires }
type Faults = Partial<Record<keyof typeof labels, string>>

const toMinute = (at: string | undefined): string => localTime(at).slice(0, 16)

const hasPassed = (local: string): boolean => new Date(local).getTime() <= Date.now()

/** explained replaces the two refusals of an edit that the server states in terms of its transaction. */
function explained(error: unknown): unknown {
  if (!isApiError(error)) return error
  if (error.code === 'ALREADY_EXISTS') return t.subjectExists
  return error.reason.endsWith('WRITE_OR_DELETE_PRECONDITION_FAILURE') ? t.editedGone : error
}

/** saving writes r. If it replaces an edited relationship, that must still be as the user has seen it, or onNewer gets it. */
function saving(r: RelationshipJson, edited: RelationshipJson | undefined, newer: RelationshipJson | undefined, onNewer: (r: RelationshipJson) => void): Write {
  // A new subject makes a new relationship. One transaction replaces the old one, so constraints see only the result.
  const replaced = edited && keyText(r) !== keyText(edited) ? [update('delete', edited)] : []
  const updates = (operation: Operation) => [...replaced, update(operation, r)]
  return {
    proposal: { write: { updates: updates('touch') } },
    report: () => t.added,
    run: async (_, { headers, overwrites }) => {
      if (!edited) return write({ updates: updates(overwrites ? 'touch' : 'create') }, { headers })
      // Preconditions cannot name a caveat or an expiration, so those are compared just before the write.
      const now = await stored(edited)
      if (now && !isSame(now, (overwrites && newer) || edited) && !isSame(now, r)) { // it equals r after a lost response
        onNewer(now)
        throw ownError('CONFLICT', t.editedChanged)
      }
      const optionalPreconditions = [{ operation: 'OPERATION_MUST_MATCH' as const, filter: exactly(edited) }] // else it would be made again
      return write({ updates: updates(replaced.length > 0 ? 'create' : 'touch'), optionalPreconditions }, { headers })
    },
  }
}

type Props = { relationship?: RelationshipJson; initial: { resource: string; relation?: string; subject: string }; banning?: boolean; onOutcome: (o: Outcome) => void; onClose: () => void }

/** EditForm is the dialog that creates a relationship, or changes its subject, caveat or expiration. */
export function EditForm({ relationship, initial, banning, onOutcome, onClose }: Props) {
  const outline = useOutline().data
  const { reserved } = useMe()
  const [newer, setNewer] = useState<RelationshipJson>() // what somebody else has made of the edited relationship
  const [first] = useState({
    resource: relationship ? objectText(relationship.resource) : initial.resource,
    relation: relationship?.relation ?? initial.relation ?? '',
    subject: relationship ? subjectText(relationship.subject) : initial.subject,
    caveat: relationship?.optionalCaveat?.caveatName ?? '',
    values: relationship?.optionalCaveat?.context ? JSON.stringify(relationship.optionalCaveat.context) : '',
    expires: toMinute(relationship?.optionalExpiresAt),
  })
  const [f, setF] = useState(first)
  const [faults, setFaults] = useState<Faults>({})
  const type = f.resource.split(':')[0] ?? ''
  const relations = definitionOf(outline, type)?.relations ?? []
  const values = f.caveat && f.values.trim()
  const found: Faults = {
    resource: reserved.includes(type) ? t.reserved : faultOf(parseObject, f.resource),
    relation: f.relation ? undefined : t.chooseRelation,
    subject: faultOf(parseSubject, f.subject),
    values: values && faultOf(parseContext, values),
    expires: f.expires !== first.expires && hasPassed(f.expires) ? t.expiresPast : undefined,
  }
  const read = (): RelationshipJson => ({
    resource: parseObject(f.resource), relation: f.relation, subject: parseSubject(f.subject),
    optionalCaveat: f.caveat ? { caveatName: f.caveat, context: values ? parseContext(values) : undefined } : undefined,
    // The input has no seconds: what nobody touched stays as it is.
    optionalExpiresAt: f.expires === first.expires ? relationship?.optionalExpiresAt : (f.expires && new Date(f.expires).toISOString()) || undefined,
  })
  const change = useWrite(Object.values(found).some(Boolean) ? undefined : saving(read(), relationship, newer, setNewer), onOutcome)
  const set = (fields: Partial<typeof f>) => setF((old) => (change.writing ? old : { ...old, ...fields }))
  const conflict = isApiError(change.error, relationship ? 'ABORTED' : 'ALREADY_EXISTS') && (!relationship || change.error.reason === 'CONFLICT')
  const action = relationship ? texts.common.save : t.add
  const failure = conflict
    ? <Conflict onReload={onClose} onApply={() => change.confirm(onClose, true)}>{newer ? <>{t.editedChanged}<Said of={newer} /></> : t.exists}</Conflict>
    : <Failure error={explained(change.error)} what={action} />
  const dirty = (Object.keys(f) as (keyof typeof f)[]).some((k) => f[k] !== first[k])
  return (
    <Dialog opened onClose={onClose} title={relationship ? t.editTitle : banning ? texts.plan.banTitle : t.addTitle} size="lg">
      <ChangeForm typed change={change} action={action} dirty={dirty} failure={failure} onSubmit={() => setFaults(found)} onClose={onClose}>
        {banning && <Text size="sm">{texts.plan.banHint}</Text>}
        {relationship
          ? <Said of={relationship} />
          : (
            <>
              <ObjectInput kind="resource" first={!banning} label={labels.resource} data-path="resource" value={f.resource} onChange={(resource) => set({ resource })} {...(faults.resource ? { error: faults.resource } : {})} />
              <Select label={labels.relation} data-path="relation" data-autofocus={banning} data={relations.map((r) => r.name)} value={f.relation || null} onChange={(relation) => set({ relation: relation ?? '' })} searchable {...(faults.relation ? { error: faults.relation } : {})} />
            </>
          )}
        <ObjectInput kind="subject" label={labels.subject} data-path="subject" value={f.subject} {...(relationship ? { first: true, description: t.subjectHint } : {})} onChange={(subject) => set({ subject })} {...(faults.subject ? { error: faults.subject } : {})} />
        {(outline?.caveats.length ?? 0) > 0 && <Select label={t.caveat} data={outline?.caveats.map((c) => c.name) ?? []} value={f.caveat || null} onChange={(caveat) => set({ caveat: caveat ?? '' })} placeholder={t.noCaveat} clearable />}
        {f.caveat && <Textarea label={labels.values} data-path="values" value={f.values} onChange={(e) => set({ values: e.currentTarget.value })} autosize minRows={2} classNames={{ input: 'app-mono' }} spellCheck={false} {...(faults.values ? { error: faults.values } : {})} />}
        <DateInput type="datetime-local" label={labels.expires} data-path="expires" description={t.expiresHint} error={faults.expires} value={f.expires} onChange={(expires) => set({ expires })} />
        <FormFailure error={undefined} what={action} errors={faults} labels={labels} />
      </ChangeForm>
    </Dialog>
  )
}
