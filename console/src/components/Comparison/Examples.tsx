import { useState } from 'react'
import { Badge, Button, Group, Text } from '@mantine/core'
import { isWildcard, subjectOf } from '../../api/comparison'
import type { AccessDifferenceJson } from '../../api/gen/pemba/v1/access_service_pb'
import { useNames } from '../../api/portal/names'
import { abbreviate } from '../../lib/abbreviate'
import { objectText } from '../../lib/relationship'
import { sentence } from '../../lib/sentence'
import { answerOf } from '../../lib/steps'
import { texts } from '../../lib/texts'
import { useDecoder } from '../useDecoder'

const t = texts.comparison
const few = 2
const step = 30
const signs = { KIND_UNSPECIFIED: ['', 'gray'], KIND_GAINED: ['+', 'green'], KIND_LOST: ['−', 'red'], KIND_UNSURE: ['?', 'yellow'] } as const

function remark(d: AccessDifferenceJson): string {
  if (d.reason) return sentence(d.reason)
  if (answerOf(d.after) === 'conditional') return t.isConditional
  return answerOf(d.before) === 'conditional' ? t.wasConditional : ''
}

/** ordered puts wildcards first and usersets last, and begins with one example of each kind. */
function ordered(all: AccessDifferenceJson[]): AccessDifferenceJson[] {
  const rank = (d: AccessDifferenceJson) => (isWildcard(d) ? 0 : d.subjectRelation ? 2 : 1)
  const sorted = all.toSorted((a, b) => rank(a) - rank(b))
  return [...new Set([...Object.keys(signs).flatMap((kind) => sorted.find((d) => d.kind === kind) ?? []), ...sorted])]
}

/** Examples lists differences. Each opens both explanations. */
export function Examples({ all, onOpen }: { all: AccessDifferenceJson[]; onOpen: (d: AccessDifferenceJson, title: string) => void }) {
  const [limit, setLimit] = useState(few)
  const shown = ordered(all).slice(0, limit)
  const hidden = all.length - shown.length
  const names = useNames(shown.flatMap((d) => (isWildcard(d) ? [d.resource, ...(d.exceptions ?? []).slice(0, 5).map((objectId) => ({ ...d.subject, objectId }))] : [d.resource, d.subject]).map(objectText)))
  const decode = useDecoder()
  const short = (object: string) => abbreviate(object, decode).map((piece) => piece.short ?? piece.text).join('')
  const name = (object: string) => names.get(object)?.name ?? short(object)
  const line = (d: AccessDifferenceJson) =>
    t.line(isWildcard(d) ? t.every(d.subject?.objectType ?? '', (d.exceptions ?? []).map((id) => name(`${d.subject?.objectType}:${id}`))) : name(objectText(d.subject)) + (d.subjectRelation ? `#${d.subjectRelation}` : ''), t.verbs[d.kind ?? 'KIND_UNSPECIFIED'], d.permission ?? '', name(objectText(d.resource)))
  return (
    <div>
      <ul className="app-rail-list" aria-label={t.examples}>
        {shown.map((d, i) => {
          const [sign, color] = signs[d.kind ?? 'KIND_UNSPECIFIED']
          return (
            <Group component="li" key={i} gap="xs" wrap="nowrap" align="flex-start" mt={2}>
              <Badge size="sm" mt={3} variant="light" color={color} className="app-no-shrink" aria-hidden>{sign}</Badge>
              <Text size="sm" style={{ overflowWrap: 'anywhere' }}><button type="button" className="app-link-button" title={t.why(subjectOf(d), objectText(d.resource))} onClick={() => onOpen(d, line(d))}>{line(d)}</button> <span className="app-step-kind">{remark(d)}</span></Text>
            </Group>
          )
        })}
      </ul>
      {hidden > 0 && <Button size="compact-xs" variant="subtle" onClick={() => setLimit(limit + step)}>{t.more(Math.min(hidden, step))}</Button>}
    </div>
  )
}
