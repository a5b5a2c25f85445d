import { Button, CloseButton, Group, Select, Stack, TextInput } from '@mantine/core'
import { definitionOf, type Outline } from '../../api/schema'
import { useNames } from '../../api/portal/names'
import { FoldedFilters } from '../../components/FoldedFilters'
import { Icon } from '../../components/Icon'
import { filterText, parseFilter, type Filter } from '../../lib/filter'
import { decodeId } from '../../lib/ids'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

const t = texts.relationships
const parts = ['type', 'id', 'relation', 'subjectType', 'subjectId', 'subjectRelation'] as const

type Props = { filter: Filter; text: string; onText: (text: string) => void; fault: string; outline: Outline | undefined; onChange: (f: Filter) => void }

/** FilterBar shows a filter as text and as chips; both say the same. An address may have a text that is none, and why. */
export function FilterBar({ filter, text, onText, fault: wrong, outline, onChange }: Props) {
  const [fault, setFault] = useFollowing(filterText(filter), '')
  const apply = () => {
    try {
      onChange(parseFilter(text))
      setFault('')
    } catch (e) {
      setFault(e instanceof Error ? e.message : String(e))
    }
  }
  const definition = definitionOf(outline, filter.type)
  const subjects = [...new Set(definition?.relations.filter((r) => !filter.relation || r.name === filter.relation).flatMap((r) => r.subjects.map((s) => s.type)) ?? outline?.definitions.map((d) => d.name) ?? [])]
  const pick = (part: 'type' | 'relation' | 'subjectType', data: string[], clears: Partial<Filter>) => (
    <Select size="sm" w={170} aria-label={t.parts[part]} placeholder={t.parts[part]} data={data} value={filter[part] || null} onChange={(v) => onChange({ ...filter, ...clears, [part]: v ?? '' })} clearable searchable />
  )
  return (
    <Stack gap={8}>
      <Group gap="xs" align="flex-start">
        <form role="search" className="app-grow" onSubmit={(e) => { e.preventDefault(); apply() }}>
          <Group gap="xs" wrap="nowrap" align="flex-start">
            <TextInput type="search" className="app-grow" aria-label={t.filter} placeholder={t.filterHint} value={text} onChange={(e) => onText(e.currentTarget.value)} error={fault || wrong || undefined} leftSection={<Icon name="filter" size={16} />} classNames={{ input: 'app-mono' }} spellCheck={false} autoComplete="off" />
            <Button type="submit" variant="default" className="app-no-shrink">{t.apply}</Button>
          </Group>
        </form>
        <FoldedFilters values={[filter.type, filter.relation, filter.subjectType]}>
          {pick('type', outline?.definitions.map((d) => d.name) ?? [], { id: '', relation: '' })}
          {pick('relation', definition?.relations.map((r) => r.name) ?? [], {})}
          {pick('subjectType', subjects, { subjectId: '', subjectRelation: '' })}
        </FoldedFilters>
      </Group>
      {filterText(filter) && (
        <Group gap={6} visibleFrom="sm">
          {parts.filter((p) => filter[p]).map((p) => (
            <span key={p} className="app-chip">
              <span><span className="app-step-kind">{t.parts[p]}</span> <Part of={filter} part={p} /></span>
              <CloseButton size="sm" aria-label={t.removePart(t.parts[p])} onClick={() => onChange(without(filter, p))} />
            </span>
          ))}
          <Button size="compact-sm" variant="subtle" onClick={() => onChange({ type: '', id: '', relation: '', subjectType: '', subjectId: '', subjectRelation: '' })}>{texts.common.clear}</Button>
        </Group>
      )}
    </Stack>
  )
}

/** Part is a part of a filter, an id by the name of what it stands for. */
function Part({ of: f, part }: { of: Filter; part: (typeof parts)[number] }) {
  const object = part === 'id' ? `${f.type}:${f.id}` : part === 'subjectId' ? `${f.subjectType}:${f.subjectId}` : ''
  const known = useNames([object]).get(object)
  return known ? <span title={f[part]}>{known.name}</span> : <span className="app-mono">{decodeId(f[part])}</span>
}

/** without leaves out a part, and what needs it. */
function without(f: Filter, part: (typeof parts)[number]): Filter {
  if (part === 'type') return { ...f, type: '', id: '' }
  if (part === 'subjectType') return { ...f, subjectType: '', subjectId: '', subjectRelation: '' }
  return { ...f, [part]: '' }
}
