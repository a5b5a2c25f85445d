import { useState, type KeyboardEvent, type ReactNode } from 'react'
import { Group, List, Paper, Text } from '@mantine/core'
import { query } from '../../api/client'
import type { ExplainResponseJson } from '../../api/gen/pemba/portal/v1/audit_pb'
import { atLeast, useMe } from '../../api/me'
import { useRead } from '../../api/portal/lists'
import { personName } from '../../api/portal/words'
import { Failure } from '../../components/Failure'
import { Icon } from '../../components/Icon'
import { TextLink } from '../../components/links'
import { Loading } from '../../components/Loading'
import { Why } from '../../components/portal/Why'
import { texts } from '../../lib/texts'
import './ticks.css'

const t = texts.pictures.rights
const steps: Record<string, [number, number]> = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] }
const rightName = (permission: string): string => t.names[permission] ?? permission.replaceAll('_', ' ')

/** TickRow is what one user may do with one resource, in the order of the permissions. */
export type TickRow = { name: string; head?: ReactNode; user: string; resource: string; holds: readonly boolean[] }
type Cell = { row: string; permission: string }
const keyOf = (r: TickRow): string => `${r.resource}@${r.user}`

/** Ticks is a matrix of permissions with the reason for the selected cell below it. It is one tab stop; arrow keys move within it. */
export function Ticks({ label, permissions, rows, at }: { at?: string; label: string; permissions: readonly string[]; rows: TickRow[] }) {
  const [selected, select] = useState<Cell>()
  const [focus, setFocus] = useState({ y: 0, x: 0 })
  const explained = rows.find((r) => keyOf(r) === selected?.row)
  const move = (e: KeyboardEvent) => {
    const step = steps[e.key]
    if (!step || e.altKey || e.metaKey) return
    e.preventDefault()
    e.currentTarget.closest('tbody')?.rows[focus.y + step[0]]?.querySelectorAll('button')[focus.x + step[1]]?.focus()
  }
  return (
    <Paper withBorder className="ticks">
      <div className="ticks-scroll">
        <table aria-label={label}>
          <thead><tr><th scope="col">{texts.portal.name}</th>{permissions.map((p) => <th key={p} scope="col">{rightName(p)}</th>)}</tr></thead>
          <tbody>
            {rows.map((r, y) => (
              <tr key={keyOf(r)}>
                <th scope="row">{r.head ?? r.name}</th>
                {permissions.map((permission, x) => (
                  <td key={permission}>
                    <button type="button" data-holds={r.holds[x] || undefined} aria-label={t.cell(r.name, rightName(permission), !!r.holds[x])} aria-pressed={r === explained && permission === selected?.permission}
                      tabIndex={y === Math.min(focus.y, rows.length - 1) && x === focus.x ? 0 : -1} onFocus={() => setFocus({ y, x })} onKeyDown={move} onClick={() => select({ row: keyOf(r), permission })}>
                      {r.holds[x] ? <Icon name="check" size={15} /> : '–'}
                    </button>
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <div className="ticks-reason" role="status" aria-label={t.reason}>
        {explained && selected ? <Reason at={at || undefined} of={explained} permission={selected.permission} /> : <Text size="sm" c="dimmed">{t.help}</Text>}
      </div>
    </Paper>
  )
}

function Reason({ of: { resource, user }, permission, at }: { at?: string; of: TickRow; permission: string }) {
  const checks = atLeast(useMe().workbench, 'read')
  const answer = useRead<ExplainResponseJson>(['reason', resource, permission, user, at], '/portal/v1/access:explain' + query({ resource, permission, userId: user, at }))
  if (answer.isPending) return <Loading rows={1} height={20} />
  if (answer.isError) return <Failure error={answer.error} what={t.reason} retry={answer.refetch} />
  const { sentence = '', remedies = [], grantors = [], why = [] } = answer.data
  return (
    <>
      <Group justify="space-between" align="baseline" gap="xs">
        <Text size="sm" fw={500} className="app-grow">{sentence.replace(`permission ${permission} on`, `permission “${rightName(permission)}” on`)} {grantors.length > 0 && t.grantors(grantors.map(personName))}</Text>
        {checks && <TextLink size="sm" mih={24} to="/workbench/check" search={{ resource, permission, subject: `user:${user}`, at }}>{t.check}</TextLink>}
      </Group>
      {why.length > 0 && <Why steps={why} />}
      {remedies.length > 0 && <details><summary>{t.remedies}</summary><List size="sm">{remedies.map((r, i) => <List.Item key={i}>{r.sentence}</List.Item>)}</List></details>}
    </>
  )
}
