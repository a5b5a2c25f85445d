import { useState } from 'react'
import { Button, Checkbox, Group, Select, SimpleGrid, Stack, Text } from '@mantine/core'
import { Form } from '../../components/Form'
import { texts } from '../../lib/texts'
import type { ReadUserFileResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { isStatus, repeatable, targets, type Mapping } from './columns'

const t = texts.company.import
const labels = { ...t.targets, ...t.moreTargets }

export type Choice = { mapping: Mapping; update: boolean; invite: boolean; reinvite: boolean }
type Props = { file: ReadUserFileResponseJson; first: Mapping; previous: Choice | undefined; busy: boolean; onBack: () => void; onNext: (c: Choice) => void }

/** MapColumns says which column of the file is what. first is the preselection, and previous the choice that the user returns to. */
export function MapColumns({ file, first, previous, busy, onBack, onNext }: Props) {
  const [mapping, setMapping] = useState(previous?.mapping ?? first)
  const [update, setUpdate] = useState(previous?.update ?? false)
  const [invite, setInvite] = useState(previous?.invite ?? true)
  const [reinvite, setReinvite] = useState(previous?.reinvite ?? false)
  const set = (column: string, target: string | null) => {
    // most targets are one column: the one that had it loses it
    const others = Object.entries(mapping).filter(([c, had]) => c !== column && (had !== target || target === 'detected' || repeatable(target)))
    setMapping(Object.fromEntries([...others, ...(target ? [[column, target as Mapping[string]]] : [])]))
  }
  const email = Object.values(mapping).includes('email')
  const explicit = Object.values(mapping).some(isStatus)
  const documented = new Set(file.columns?.filter((c) => isStatus(c.holds) && !c.guessedStatus).map((c) => c.name))
  const hasGuess = Object.entries(mapping).some(([column, target]) => target === 'detected' && !documented.has(column))
  const options = (column: string) => {
    const fields = targets.map((x) => ({ value: x as string, label: labels[x] }))
    if (first[column] !== 'detected') return fields
    const detected = documented.has(column) ? t.status.documented : t.status.guessed
    const overridden = explicit && mapping[column] === 'detected'
    return [{ value: 'detected', label: overridden ? t.status.overridden : detected }, ...fields]
  }
  return (
    <Form onSubmit={() => { if (email && !busy) onNext({ mapping, update, invite, reinvite: update && reinvite }) }}>
      <Stack maw={760}>
        <Text size="sm">{t.mapAbout}</Text>
        <Text size="sm">{t.columnsHint}</Text>
        <SimpleGrid cols={{ base: 1, xs: 2 }}>
          {(file.columns ?? []).map(({ name: column = '', sample }, i) => (
            <Select key={i} label={column || t.unnamed(i + 1)} description={sample ? t.sample(sample) : t.noSample} placeholder={t.leaveOut} clearable allowDeselect={false} value={mapping[column] ?? null} onChange={(v) => set(column, v)}
              data={options(column)} disabled={!column && !first['']} />
          ))}
        </SimpleGrid>
        {(explicit || hasGuess) && <Text size="sm">{explicit ? t.status.chosenHint : t.status.guessedHint}</Text>}
        <Checkbox label={t.update} description={t.updateHint} checked={update} onChange={(e) => setUpdate(e.currentTarget.checked)} />
        <Checkbox label={t.invite} description={t.inviteHint} checked={invite} onChange={(e) => setInvite(e.currentTarget.checked)} />
        {update && <Checkbox label={t.reinvite} description={t.reinviteHint} checked={reinvite} onChange={(e) => setReinvite(e.currentTarget.checked)} />}
        {!email && <Text size="sm" role="status" fw={600}>{t.needsEmail}</Text>}
        <Group justify="flex-end">
          <Button variant="default" onClick={onBack}>{t.back}</Button>
          <Button type="submit" loading={busy} disabled={!email}>{t.judge}</Button>
        </Group>
      </Stack>
    </Form>
  )
}
