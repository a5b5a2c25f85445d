import { useRef, useState } from 'react'
import { Button, Select, Textarea } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { stored } from '../../api/browse'
import { isApiError } from '../../api/errors'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import { useMe } from '../../api/me'
import { update, useForget, useWrite, type Operation } from '../../api/relationships'
import { definitionOf, useOutline } from '../../api/schema'
import { saved } from '../../components/Announcer'
import { Comparison } from '../../components/Comparison'
import { DateInput } from '../../components/DateInput'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { readable } from '../../components/Form'
import { FormFailure } from '../../components/FormFailure'
import { ObjectInput } from '../../components/ObjectInput'
import { Conflict } from '../../components/Outcome'
import { Said } from '../../components/Said'
import { exactly, type Filter } from '../../lib/filter'
import { localTime } from '../../lib/moment'
import { isSame, keyText, objectText, parseContext, parseObject, parseSubject, subjectText } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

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

/** EditForm creates a relationship, or changes its subject, caveat or expiration. */
export function EditForm({ relationship, filter, onDone }: { relationship?: RelationshipJson; filter: Filter; onDone: () => void }) {
  const outline = useOutline().data
  const { reserved } = useMe()
  const write = useWrite()
  const reread = useMutation({ mutationFn: stored })
  const forget = useForget()
  const [newer, setNewer] = useState<RelationshipJson>() // what somebody else has made of the edited relationship
  const [first] = useState({
    resource: relationship ? objectText(relationship.resource) : filter.type ? `${filter.type}:${filter.id.endsWith('%') ? '' : filter.id}` : '',
    relation: relationship?.relation ?? filter.relation,
    subject: relationship ? subjectText(relationship.subject) : filter.subjectType ? `${filter.subjectType}:${filter.subjectId}` : '',
    caveat: relationship?.optionalCaveat?.caveatName ?? '',
    values: relationship?.optionalCaveat?.context ? JSON.stringify(relationship.optionalCaveat.context) : '',
    expires: toMinute(relationship?.optionalExpiresAt),
  })
  const [f, setF] = useState(first)
  const expiry = useRef<HTMLInputElement>(null)
  const [faults, setFaults] = useState<Faults>({})
  const [previewed, preview] = useFollowing<RelationshipJson | undefined>(JSON.stringify(f), undefined)
  const before = relationship?.optionalExpiresAt // the input has no seconds: what nobody touched stays as it is
  const set = (change: Partial<typeof f>) => setF((old) => ({ ...old, ...change }))
  const relations = definitionOf(outline, f.resource.split(':')[0] ?? '')?.relations ?? []
  const read = (): RelationshipJson | undefined => {
    if (!readable(expiry.current?.form)) return undefined // previews and conflicts do not submit the form
    const found: Faults = {}
    write.reset() // what was refused before was another
    const attempt = <T,>(field: keyof Faults, parse: () => T): T | undefined => {
      try {
        return parse()
      } catch (e) {
        found[field] = e instanceof Error ? e.message : String(e)
        return undefined
      }
    }
    const resource = attempt('resource', () => parseObject(f.resource.trim()))
    const subject = attempt('subject', () => parseSubject(f.subject.trim()))
    const context = attempt('values', () => (f.caveat && f.values.trim() ? parseContext(f.values) : undefined))
    if (resource && reserved.includes(resource.objectType ?? '')) found.resource = t.reserved
    if (!f.relation) found.relation = t.chooseRelation
    if (f.expires !== first.expires && hasPassed(f.expires)) found.expires = t.expiresPast
    setFaults(found)
    if (Object.keys(found).length > 0 || !resource || !subject) return undefined
    return {
      resource, relation: f.relation, subject,
      ...(f.caveat ? { optionalCaveat: { caveatName: f.caveat, ...(context ? { context } : {}) } } : {}),
      ...(f.expires ? { optionalExpiresAt: f.expires === toMinute(before) && before ? before : new Date(f.expires).toISOString() } : {}),
    }
  }
  // A new subject makes a new relationship. One transaction replaces the old one, so constraints see only the result.
  const updates = (operation: Operation, r: RelationshipJson) =>
    relationship && keyText(r) !== keyText(relationship) ? [update('delete', relationship), update('create', r)] : [update(operation, r)]
  const save = (operation: Operation, r: RelationshipJson) => {
    const there = relationship ? { preconditions: [{ operation: 'OPERATION_MUST_MATCH' as const, filter: exactly(relationship) }] } : {} // else it would be made again
    const onSuccess = () => {
      saved(t.added)
      onDone()
    }
    write.mutate({ updates: updates(operation, r), ...there }, { onSuccess })
  }
  /** submit writes, unless the stored relationship is no longer the one that the user has seen. */
  const submit = (operation: Operation, seen: RelationshipJson | undefined) => {
    const r = read()
    if (!r) return
    if (!seen) return save(operation, r)
    // Preconditions cannot name a caveat or an expiration, so those are compared just before the write.
    const onSuccess = (now: RelationshipJson | undefined) => {
      const changed = now !== undefined && !isSame(now, seen) && !isSame(now, r) // it equals r after a lost response
      setNewer(changed ? now : undefined)
      if (!changed) save(operation, r)
    }
    reread.mutate(seen, { onSuccess })
  }
  const reload = () => {
    void forget()
    onDone()
  }
  const dirty = (Object.keys(f) as (keyof typeof f)[]).some((k) => f[k] !== first[k])
  return (
    <DialogForm onSubmit={() => submit(relationship ? 'touch' : 'create', relationship)} onCancel={onDone} action={relationship ? texts.common.save : t.add} dirty={dirty} busy={reread.isPending || write.isPending}
      aside={<Button variant="subtle" onClick={() => preview(read())}>{texts.comparison.preview}</Button>}>
      {relationship
        ? <Said of={relationship} />
        : (
          <>
            <ObjectInput kind="resource" first label={labels.resource} data-path="resource" value={f.resource} onChange={(resource) => set({ resource })} {...(faults.resource ? { error: faults.resource } : {})} />
            <Select label={labels.relation} data-path="relation" data={relations.map((r) => r.name)} value={f.relation || null} onChange={(relation) => set({ relation: relation ?? '' })} searchable {...(faults.relation ? { error: faults.relation } : {})} />
          </>
        )}
      <ObjectInput kind="subject" label={labels.subject} data-path="subject" value={f.subject} {...(relationship ? { first: true, description: t.subjectHint } : {})} onChange={(subject) => set({ subject })} {...(faults.subject ? { error: faults.subject } : {})} />
      {(outline?.caveats.length ?? 0) > 0 && <Select label={t.caveat} data={outline?.caveats.map((c) => c.name) ?? []} value={f.caveat || null} onChange={(caveat) => set({ caveat: caveat ?? '' })} placeholder={t.noCaveat} clearable />}
      {f.caveat && <Textarea label={labels.values} data-path="values" value={f.values} onChange={(e) => set({ values: e.currentTarget.value })} autosize minRows={2} classNames={{ input: 'app-mono' }} spellCheck={false} {...(faults.values ? { error: faults.values } : {})} />}
      <DateInput ref={expiry} type="datetime-local" label={labels.expires} data-path="expires" description={t.expiresHint} error={faults.expires} value={f.expires} onChange={(expires) => set({ expires })} />
      {previewed && <Comparison request={{ write: { updates: updates('touch', previewed) } }} />}
      <FormFailure error={undefined} what={t.add} errors={faults} labels={labels} />
      {newer && <Conflict onReload={reload} onApply={() => submit('touch', newer)}>{t.editedChanged}<Said of={newer} /></Conflict>}
      {reread.isError && <Failure error={reread.error} what={t.edit} />}
      {!relationship && isApiError(write.error, 'ALREADY_EXISTS')
        ? <Conflict onReload={reload} onApply={() => submit('touch', undefined)}>{t.exists}</Conflict>
        : write.isError && <Failure error={explained(write.error)} what={relationship ? t.edit : t.add} />}
    </DialogForm>
  )
}
