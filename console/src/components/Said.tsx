import { Text } from '@mantine/core'
import type { RelationshipJson } from '../api/gen/authzed/api/v1/core_pb'
import { useNames } from '../api/portal/names'
import { relationshipText, shortened } from '../lib/relationship'
import { objectsIn, saying } from '../lib/spoken'
import { texts } from '../lib/texts'
import { useDecoder } from './useDecoder'

/** Said is a relationship in words, with how it is written beneath; without names as it is written alone. brief keeps it to two lines. deleted words its deletion. */
export function Said({ of: r, brief = false, deleted = false }: { of: RelationshipJson; brief?: boolean; deleted?: boolean }) {
  const names = useNames(objectsIn(r))
  const decode = useDecoder()
  const text = relationshipText(r)
  const clamp = brief ? { lineClamp: 2, title: text } : {}
  if (names.size === 0) return <Text component="div" size="sm" className="app-mono" {...clamp}>{deleted && texts.explanation.deleted}{decode(text)}</Text>
  if (brief) return <Text size="sm" {...clamp}>{decode(saying(r, names, deleted))}</Text>
  return (
    <div>
      <Text size="sm">{decode(saying(r, names, deleted))}</Text>
      <Text size="xs" c="dimmed" className="app-mono" title={text}>{shortened(text)}</Text>
    </div>
  )
}
