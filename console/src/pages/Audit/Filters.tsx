import { useState } from 'react'
import { Button, Group, Select, SimpleGrid, TextInput } from '@mantine/core'
import { allServices, serviceName } from '../../api/portal/words'
import { DateInput } from '../../components/DateInput'
import { FoldedFilters } from '../../components/FoldedFilters'
import { Icon } from '../../components/Icon'
import { ObjectFilter } from '../../components/ObjectFilter'
import { texts } from '../../lib/texts'
import { useNarrow } from '../../lib/useNarrow'
import { useTyped } from '../../lib/useTyped'
import type { AuditSearch } from './filter'
import { PickActor } from './PickActor'

const t = texts.company.audit

type Props = { value: AuditSearch; onChange: (change: Record<string, string | null>) => void }

/** Filters narrow the log; what is typed counts after a moment. */
export function Filters({ value, onChange }: Props) {
  const [search, setSearch] = useTyped(value.search ?? '', (text) => onChange({ search: text }))
  const narrow = useNarrow()
  const [asked, setAsked] = useState(false)
  // A filter that is in use stays in view. On a phone, the Filter button counts it instead.
  const used = [value.service, value.result, value.since, value.until].some(Boolean)
  const all = asked || used || narrow
  return (
    <Group gap="xs" role="search" aria-label={t.filters} align="flex-start" wrap="nowrap">
      <SimpleGrid cols={{ base: 2, md: 4 }} spacing="xs" verticalSpacing="xs" flex={1}>
        <TextInput {...(narrow ? { 'aria-label': texts.common.search, placeholder: texts.common.search } : { label: texts.common.search })} type="search" value={search} onChange={(e) => setSearch(e.currentTarget.value)} leftSection={<Icon name="search" />} />
        <FoldedFilters values={[value.actor, value.action, value.target, value.service, value.result, value.since, value.until]}>
          <PickActor id={value.actor} onPick={(id) => onChange({ actor: id })} />
          <Select label={t.action} placeholder={t.any} clearable searchable value={value.action ?? null} onChange={(v) => onChange({ action: v })} data={t.actions.map(([v, label]) => ({ value: v, label }))} />
          <ObjectFilter label={t.target} value={value.target ?? ''} onChange={(target) => onChange({ target })} />
          {all && (
            <>
              <Select label={texts.company.service} placeholder={t.any} clearable value={value.service ?? null} onChange={(v) => onChange({ service: v })} data={allServices.map((s) => ({ value: s, label: serviceName(s) }))} />
              <Select label={t.result} placeholder={t.any} clearable value={value.result ?? null} onChange={(v) => onChange({ result: v })} data={[{ value: 'allowed', label: t.allowed }, { value: 'refused', label: t.refused }]} />
              <DateInput label={t.since} type="date" value={value.since ?? ''} onChange={(since) => onChange({ since })} />
              <DateInput label={t.until} type="date" value={value.until ?? ''} onChange={(until) => onChange({ until })} />
            </>
          )}
        </FoldedFilters>
      </SimpleGrid>
      {!narrow && <Button variant="default" mt={25} aria-expanded={all} disabled={used} onClick={() => setAsked(!asked)}>{all ? t.fewerFilters : t.moreFilters}</Button>}
    </Group>
  )
}
