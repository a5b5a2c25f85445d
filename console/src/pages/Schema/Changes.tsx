import { Badge, Group, Stack, Text } from '@mantine/core'
import type { ObstacleJson, SchemaChangeJson, SchemaChange_ClassJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { aside, TextLink } from '../../components/links'
import { Said } from '../../components/Said'
import { filterText, noFilter } from '../../lib/filter'
import { relationshipText } from '../../lib/relationship'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'

const t = texts.schema
const hues: Record<SchemaChange_ClassJson, string> = { CLASS_UNSPECIFIED: 'gray', CLASS_SAFE: 'green', CLASS_CHANGES_MEANING: 'yellow', CLASS_BLOCKED: 'red' }
const order: SchemaChangeJson['class'][] = ['CLASS_SAFE', 'CLASS_CHANGES_MEANING', 'CLASS_BLOCKED']

/** Changes lists how two schemas differ, each change with its class, the gravest first. */
export function Changes({ changes }: { changes: SchemaChangeJson[] }) {
  return (
    <ul className="app-rail-list">
      {changes.toSorted((a, b) => order.indexOf(b.class) - order.indexOf(a.class)).map((c, i) => {
        const kind = c.class ?? 'CLASS_UNSPECIFIED'
        return (
          <li key={i} className="app-change">
            <Group gap="xs" align="baseline">
              <Badge size="sm" variant="light" color={hues[kind]}>{t.classes[kind]}</Badge>
              <Text size="sm" className="app-grow" component="span">{c.text}</Text>
            </Group>
            {c.before && <Text size="sm" className="app-mono app-before" component="del">{c.before}</Text>}
            {c.after && <Text size="sm" className="app-mono app-after" component="ins">{c.after}</Text>}
            {(c.reasons ?? []).map((r) => <Text key={r} size="sm" c="dimmed">{sentence(r)}</Text>)}
            {(c.obstacles ?? []).map((o, j) => <Obstacle key={j} obstacle={o} />)}
          </li>
        )
      })}
    </ul>
  )
}

function Obstacle({ obstacle: o }: { obstacle: ObstacleJson }) {
  const subject = o.filter?.optionalSubjectFilter
  const filter = filterText({
    ...noFilter, type: o.filter?.resourceType ?? '', id: o.filter?.optionalResourceId ?? '', relation: o.filter?.optionalRelation ?? '', subjectType: subject?.subjectType ?? '', subjectId: subject?.optionalSubjectId ?? '',
    subjectRelation: subject?.optionalRelation ? subject.optionalRelation.relation || '...' : '',
  })
  return (
    <div>
      <Text size="sm">
        {sentence(o.reason ?? '')} {t.obstacles(Number(o.count ?? 0), o.more ?? false)}. {filter && <TextLink to="/workbench/relationships" search={{ filter }} size="sm" {...aside}>{t.showObstacles}</TextLink>}
      </Text>
      <Stack gap={6} mt={4} pl="md">{(o.examples ?? []).map((e) => <Said key={relationshipText(e)} of={e} />)}</Stack>
    </div>
  )
}
