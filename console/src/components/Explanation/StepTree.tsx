import { useMemo, useState } from 'react'
import { Badge, Group, Text, TextInput } from '@mantine/core'
import { useAllNames, useNames } from '../../api/portal/names'
import { fold } from '../../lib/fold'
import { plural } from '../../lib/format'
import { objectsOf, spoken } from '../../lib/spoken'
import { folded, label, walk, type Step } from '../../lib/steps'
import { texts } from '../../lib/texts'
import { IdsTabbable, ShortId } from '../ShortId'
import { Written, WrittenBefore } from '../Written'
import { colors, marks } from './AnswerLine'
import { TreeRows } from './TreeRows'
import { find, first, size } from './rows'

const t = texts.explanation
const openAtFirst = 60 // steps that are all open when the tree is shown; a larger tree can be searched

type Props = { root: Step; onSelect: (s: Step) => void }

/** StepTree shows a walk as a tree for mouse, keyboard and screen reader. */
export function StepTree({ root: unfolded, onSelect }: Props) {
  const root = useMemo(() => folded(unfolded), [unfolded])
  const [wanted, setWanted] = useState('')
  const objects = useMemo(() => {
    const all = new Set<string>()
    walk(root, (s) => objectsOf(s).forEach((o) => all.add(o)))
    return [...all]
  }, [root])
  const names = useAllNames(objects, wanted.trim() !== '')
  const found = useMemo(() => {
    const text = fold(wanted.trim())
    return text ? find(root, wanted, new Set(objects.filter((o) => fold(names?.get(o)?.name ?? '').includes(text)))) : undefined
  }, [root, wanted, objects, names])
  const searchable = useMemo(() => size(root) > openAtFirst, [root])
  const shown = found ? found.root : root
  return (
    <>
      {searchable && (
        <Group gap="sm" mb={6}>
          <TextInput size="xs" type="search" aria-label={t.find} placeholder={t.find} value={wanted} onChange={(e) => setWanted(e.currentTarget.value)} w={{ base: '100%', xs: 260 }} />
          <Text size="xs" c="dimmed" role="status">{found && (found.count > 0 ? t.found(plural(found.count, 'step')) : t.foundNothing)}</Text>
        </Group>
      )}
      {shown && <TreeRows key={`${wanted.trim()} ${found?.count}`} root={shown} openAtFirst={() => found?.open ?? first(root, openAtFirst)} onSelect={onSelect} line={(s) => <IdsTabbable value={false}><StepLine step={s} /></IdsTabbable>} />}
    </>
  )
}

/** StepLine is one step in words. With detailed, it names every step that was folded into it. */
export function StepLine({ step: s, detailed = false }: { step: Step; detailed?: boolean }) {
  const via = s.via ?? []
  const kind = t.kinds[s.kind]
  const text = spoken(s, useNames(objectsOf(s)))
  const remarks = [
    s.missing.length > 0 ? t.missing(s.missing) : '',
    s.reason || (s.answer === 'undecided' && s.children.length === 0 ? t.limit : ''),
    s.repeated ? (s.answeredBy === undefined ? t.cycle : t.cached) : '',
    s.kind === 'KIND_RELATIONSHIP' && !s.stored ? t.notStored : '',
  ].filter(Boolean).join(', ')
  return (
    <>
      <Badge size="sm" variant="light" color={colors[s.answer]} className="app-step-mark" aria-label={t.answers[s.answer]} role="img">{marks[s.answer]}</Badge>
      <Text size="sm" component="span" className="app-step-text">
        {kind && <span className="app-step-kind">{kind} </span>}
        {text === label(s) ? <span className="app-mono"><ShortId of={text} /></span> : <span title={label(s)}><ShortId of={text} /></span>}
        {via.length > 0 && <span className="app-step-kind" title={t.via(via)}> {detailed || via.length === 1 ? t.via(via) : `${t.via(via.slice(-1))} (${t.folded(via.length - 1)})`}</span>}
        {remarks && <span className="app-step-kind"> · {remarks}</span>}
        {s.written && <span className="app-step-kind"> · <Written of={s.written} /></span>}
        {s.writtenBefore && <span className="app-step-kind"> · <WrittenBefore start={s.writtenBefore} /></span>}
      </Text>
    </>
  )
}
