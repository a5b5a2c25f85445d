import { useState } from 'react'
import { Button, Stack, Text } from '@mantine/core'
import type { Compared } from '../../api/comparison'
import type { AccessDifferenceJson } from '../../api/gen/pemba/v1/access_service_pb'
import { useNames } from '../../api/portal/names'
import { sentence } from '../../lib/sentence'
import { groupsOf, totalsOf, type Alike, type Total } from '../../lib/tally'
import { texts } from '../../lib/texts'
import { Dialog } from '../Dialog'
import { ShortId } from '../ShortId'
import { Examples } from './Examples'
import { Folded } from './Folded'
import { Sides } from './Sides'

const t = texts.comparison
const few = 3 // groups, and subject types
const step = 10

/** Differences shows what one comparison has found: a sentence, the subjects, and groups of permissions. */
export function Differences({ result }: { result: Compared }) {
  const [limit, setLimit] = useState(few)
  const [opened, setOpened] = useState<{ difference: AccessDifferenceJson; title: string }>() // not in a group, because groups change while it runs
  const open = (difference: AccessDifferenceJson, title: string) => setOpened({ difference, title })
  const partial = !result.summary?.complete
  const groups = groupsOf(result)
  const folded = groups.slice(limit)
  return (
    <Stack gap="xs" className="app-wrap">
      <Totals result={result} partial={partial} />
      {groups.length === 0 && <Examples all={Object.values(result.examples).flat()} onOpen={open} />}
      {groups.slice(0, limit).map((g) => (
        <div key={`${g.type}#${g.permission}`} className="app-alike">
          <Text size="sm">
            <b className="app-mono">{g.type}</b>: <Folded names={g.permissions} />
          </Text>
          <Text size="xs" c="dimmed">
            {t.counts(g, partial)}
          </Text>
          <Examples all={examplesOf(g, result)} onOpen={open} />
        </div>
      ))}
      {folded.length > 0 && (
        <div>
          <Button size="compact-sm" variant="subtle" onClick={() => setLimit(limit + step)}>
            {t.moreGroups(
              folded.reduce((n, g) => n + g.permissions.length, 0),
              folded.length,
            )}
          </Button>
        </div>
      )}
      {opened && (
        <Dialog opened onClose={() => setOpened(undefined)} title={opened.title} size={1200}>
          <Sides result={result} difference={opened.difference} />
        </Dialog>
      )}
    </Stack>
  )
}

/** examplesOf returns the examples of the permission that has the most: the server folds those of the others. */
const examplesOf = (g: Alike, result: Compared) =>
  g.permissions.map((p) => result.examples[`${g.type}#${p}`] ?? []).reduce((a, b) => (b.length > a.length ? b : a))

function Totals({ result, partial }: { result: Compared; partial: boolean }) {
  const [all, showAll] = useState(false)
  const { primary, secondary } = totalsOf(result)
  // The sentence omits no kind of difference, however many subject types there are.
  const leading = primary.filter((total, i) => i < few || total.kind !== primary[i - 1]?.kind)
  const others = [...primary.filter((total) => !leading.includes(total)), ...secondary]
  const shown = all ? others : others.slice(0, 1)
  const permissions = Object.keys({ ...result.counts, ...result.examples }).length
  return (
    <div>
      <Text size="lg" fw={600} lh={1.35} mb={4} aria-live={partial ? 'off' : 'polite'}>
        {sentence(leading.map((total) => t.total(total, partial)).join('; ') || t.changed(permissions, partial))}
      </Text>
      {leading.map((total, i) => total.ids.length > 0 && <Subjects key={i} label={t.subjects[total.kind]} of={total} />)}
      {shown.map((total, i) => (
        <Subjects key={i} label={t.also(t.total(total, partial))} of={total} />
      ))}
      {others.length > shown.length && (
        <Button size="compact-sm" variant="subtle" onClick={() => showAll(true)}>
          {t.moreTypes(others.length - shown.length)}
        </Button>
      )}
    </div>
  )
}

export function Subjects({ label, of }: { label: string; of: Total }) {
  const objects = of.ids.map((id) => `${of.type}:${id}`)
  const names = useNames(objects)
  const suffix = of.relation && `#${of.relation}`
  return (
    <Text size="sm">
      <span className="app-step-kind">
        {label}
        {objects.length > 0 && ': '}
      </span>
      <Folded names={objects} total={of.subjects} render={(o) => names.get(o)?.name ?? <ShortId of={o + suffix} />} />
    </Text>
  )
}
