import { useState } from 'react'
import { Text } from '@mantine/core'
import { useAround, type Bundle } from '../../api/around'
import type { RelationshipJson } from '../../api/gen/authzed/api/v1/core_pb'
import { useNames } from '../../api/portal/names'
import type { Outline } from '../../api/schema'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { beside, Flow, type FlowLine, type FlowNode } from '../../components/Flow'
import { Loading } from '../../components/Loading'
import { filterText, noFilter, type Filter } from '../../lib/filter'
import { decodeId, decodeObjects } from '../../lib/ids'
import { keyText, objectText, parseObject, shortened } from '../../lib/relationship'
import { objectsIn, saying } from '../../lib/spoken'
import { texts } from '../../lib/texts'

const t = texts.pictures.around
const columns = [{ left: 0, width: 20 }, { left: 24.5, width: 13 }, { left: 41.5, width: 17 }, { left: 62.5, width: 13 }, { left: 80, width: 20 }]
const hues = [0, 1, 6, 3, 7, 5, 2, 4] // for the types in view; the first ones differ most
const folded = 5 // objects of a relation that are shown at first

type Props = { object: string; outline: Outline; onGo: (object: string) => void; onList: (f: Filter) => void }

/** Around draws the stored relationships of one object. Each reads from left to right: subject, relation, resource. */
export function Around({ object, outline, onGo, onList }: Props) {
  const { objectType: type = '', objectId: id = '' } = parseObject(object)
  const around = useAround({ objectType: type, objectId: id }, outline)
  const [opened, setOpened] = useState<string[]>([])
  const { subjects = [], resources = [] } = around.data ?? {}
  const shown = (b: Bundle) => (opened.includes(filterText(b.filter)) || b.rows.length <= folded + 1 ? b.rows : b.rows.slice(0, folded))
  const names = useNames([object, ...[...subjects, ...resources].flatMap(shown).flatMap(objectsIn)])
  const name = names.get(object)?.name ?? decodeId(id)
  if (around.isPending) return <Loading />
  if (around.isError) return <Refused error={around.error} what={texts.relationships.reading} permission={texts.workbench.permission} retry={around.refetch} />
  if (subjects.length + resources.length === 0) return <Empty kind="noMatch" title={t.none(name)} />

  const types = [...new Set([type, ...[...subjects, ...resources].flatMap((b) => b.rows).flatMap((r) => [r.subject?.object?.objectType, r.resource?.objectType])])]
  const hueOf = (of: string | undefined) => hues[types.indexOf(of) % hues.length] ?? 0
  const beneath = (of: string) => (names.get(of) ? shortened(of) : of.replace(/:.*/, '')) // without a name, the id is the title
  const neighbour = (r: RelationshipJson, b: Bundle, left: boolean) => {
    const other = left ? r.subject?.object : r.resource
    const wildcard = other?.objectId === '*'
    const traits = [r.optionalCaveat && t.caveat(r.optionalCaveat.caveatName ?? ''), r.optionalExpiresAt && t.expires].filter(Boolean)
    return {
      hue: hueOf(other?.objectType), title: wildcard ? t.everyone(other.objectType ?? '') : (names.get(objectText(other))?.name ?? decodeId(other?.objectId ?? '')),
      about: [r.subject?.optionalRelation && `#${r.subject.optionalRelation}`, ...traits, beneath(objectText(other))].filter(Boolean).join(' · '),
      object: wildcard ? undefined : objectText(other),
      label: [decodeObjects(saying(r, names)), ...traits].join(', '), onClick: () => (wildcard ? onList(b.filter) : onGo(objectText(other))),
    }
  }
  const lines: FlowLine[] = []
  const side = (bundles: Bundle[], left: boolean) => {
    const nodes: FlowNode[] = []
    const join = (outer: string, inner: string, hue: number, dashed = false) => lines.push({ from: left ? outer : inner, to: left ? inner : outer, hue, dashed })
    const column = left ? 0 : 4
    let row = 0
    for (const b of bundles) {
      const [key, first, rows] = [filterText(b.filter), row, shown(b)]
      const idOf = (r: RelationshipJson | undefined) => `${key} ${r ? keyText(r) : ''}`
      for (const r of rows) {
        const node = { ...neighbour(r, b, left), id: idOf(r), column, row: row++ }
        nodes.push(node)
        join(node.id, key, node.hue, !!r.optionalCaveat)
      }
      const hidden = b.rows.length - rows.length
      if (hidden > 0 || b.more) {
        // It has the id of the first object that it hides, which thereby inherits the focus.
        const [next, title] = [idOf(b.rows[rows.length]), hidden > 0 ? texts.pictures.more(hidden) : t.rest]
        nodes.push({ id: next, column, row: row++, look: 'more', title, label: `${title}: ${b.filter.relation}`, onClick: () => (hidden > 0 ? setOpened([...opened, key]) : onList(b.filter)) })
        join(next, key, hueOf(type), true)
      }
      nodes.push({ id: key, column: left ? 1 : 3, row: beside(first, row - first), look: 'pill', title: b.filter.relation, label: t.listed(b.filter.relation, `${b.rows.length}${b.more ? '+' : ''}`), onClick: () => onList(b.filter) })
      join(key, object, hueOf(type))
    }
    return { nodes, middle: beside(0, row) }
  }
  const sides = [side(subjects, true), side(resources, false)]
  const middle = Math.max(...sides.map((s) => s.middle))
  const whole = subjects.length > 0 ? { ...noFilter, type, id } : { ...noFilter, subjectType: type, subjectId: id }
  const centre: FlowNode = { id: object, column: 2, row: middle, look: 'centre', hue: hueOf(type), title: name, about: beneath(object), object, label: t.listed(type, name), onClick: () => onList(whole) }
  const nodes = [centre, ...sides.flatMap((s) => s.nodes.map((n) => ({ ...n, row: n.row + middle - s.middle })))]
  return (
    <>
      <Text size="sm" c="dimmed">{t.help}</Text>
      <Flow label={t.label(name)} titles={t.columns} columns={columns} nodes={nodes} lines={lines} minWidth={760} centre={object} />
    </>
  )
}
