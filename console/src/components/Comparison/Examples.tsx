import { useState } from 'react'
import { Badge, Button, Group, Text } from '@mantine/core'
import { isWildcard, type Compared } from '../../api/comparison'
import type { AccessDifferenceJson, CompareAccessRequestJson } from '../../api/gen/pemba/v1/access_service_pb'
import { useNames } from '../../api/portal/names'
import { objectText } from '../../lib/relationship'
import { sentence } from '../../lib/sentence'
import { answerOf } from '../../lib/steps'
import { texts } from '../../lib/texts'
import { Dialog } from '../Dialog'
import { Sides } from './Sides'

const t = texts.comparison
const few = 5 // at first, so that the buttons of a dialog stay in view
const step = 50
const signs = { KIND_UNSPECIFIED: ['', 'gray'], KIND_GAINED: ['+', 'green'], KIND_LOST: ['−', 'red'], KIND_UNSURE: ['?', 'yellow'] } as const

function remark(d: AccessDifferenceJson): string {
  if (d.reason) return sentence(d.reason)
  if (answerOf(d.after) === 'conditional') return t.isConditional
  return answerOf(d.before) === 'conditional' ? t.wasConditional : ''
}

/** Examples lists differences, wildcards first. Each opens both explanations. */
export function Examples({ request, result }: { request: CompareAccessRequestJson; result: Compared }) {
  const [limit, setLimit] = useState(few)
  const [opened, open] = useState<AccessDifferenceJson>()
  const shown = result.examples.toSorted((a, b) => Number(isWildcard(b)) - Number(isWildcard(a))).slice(0, limit)
  const hidden = result.examples.length - shown.length
  const names = useNames(shown.flatMap((d) => (isWildcard(d) ? [d.resource] : [d.resource, d.subject]).map(objectText)))
  const name = (object: string) => names.get(object)?.name ?? object
  const line = (d: AccessDifferenceJson) =>
    t.line(isWildcard(d) ? t.every(d.subject?.objectType ?? '', d.exceptions ?? []) : name(objectText(d.subject)), t.verbs[d.kind ?? 'KIND_UNSPECIFIED'], d.permission ?? '', name(objectText(d.resource)))
  return (
    <div>
      <Text size="xs" c="dimmed">{t.examplesHint}</Text>
      <ul className="app-rail-list" aria-label={t.examples}>
        {shown.map((d, i) => {
          const [sign, color] = signs[d.kind ?? 'KIND_UNSPECIFIED']
          return (
            <Group component="li" key={i} gap="xs" wrap="nowrap" align="baseline">
              <Badge size="sm" variant="light" color={color} className="app-no-shrink" aria-hidden>{sign}</Badge>
              <Text size="sm" style={{ overflowWrap: 'anywhere' }}><button type="button" className="app-link-button" onClick={() => open(d)}>{line(d)}</button> <span className="app-step-kind">{remark(d)}</span></Text>
            </Group>
          )
        })}
      </ul>
      {hidden > 0 && <Button size="compact-sm" variant="subtle" onClick={() => setLimit(limit + step)}>{t.more(Math.min(hidden, step))}</Button>}
      {opened && <Dialog opened onClose={() => open(undefined)} title={line(opened)} size={1200}><Sides request={request} summary={result.summary} difference={opened} /></Dialog>}
    </div>
  )
}
