import { useState } from 'react'
import { ActionIcon, Badge, Group, Menu, Paper, Progress, Table, Text, Title } from '@mantine/core'
import type { MemberJson, StatusResponseJson } from '../../api/gen/pemba/v1/cluster_pb'
import { Icon } from '../../components/Icon'
import { TextLink } from '../../components/links'
import { Id } from '../../components/Named'
import { ScrollBox } from '../../components/ScrollBox'
import { Views } from '../../components/Views'
import { bytes, count, seconds, span } from '../../lib/format'
import { texts } from '../../lib/texts'
import type { Action } from './Act'
import { nameOf, whyNotRemove } from './health'
import { measured, measures, slowness, worstFirst, type Measure } from './speed'

const t = texts.operations.cluster

function state(m: MemberJson): string {
  if (!m.reachable) return t.states.unreachable
  if (m.stopped) return t.states.stopped
  if (m.draining) return t.states.draining
  if (m.healthy && m.lowOnMemory) return t.states.lowOnMemory
  return m.healthy ? t.states.healthy : t.states.unhealthy
}

type Props = { status: StatusResponseJson; mayAct: boolean; onAct: (a: Action) => void }

/** Members lists the members, the worst first: how fast they are, or how far their logs are. */
export function Members({ status, mayAct, onAct }: Props) {
  const [view, setView] = useState<keyof typeof t.views>('speed')
  const Cells = view === 'speed' ? Speed : Replication
  const columns = [...t.columns, ...(view === 'speed' ? [...measures.map((what) => t.measures[what]), t.disk] : t.replication)]
  return (
    <div>
      <Group justify="space-between" mb="xs">
        <Title order={2} size="h5">{t.membersTitle}</Title>
        <Views of={['speed', 'replication']} labels={t.views} value={view} onChange={setView} />
      </Group>
      <Paper withBorder>
        <ScrollBox label={t.members}>
          <Table verticalSpacing="xs" miw={860}>
            <Table.Thead>
              <Table.Tr>{columns.map((c) => <Table.Th key={c} scope="col">{c}</Table.Th>)}{mayAct && <Table.Th scope="col"><span className="app-hidden">{texts.common.actions}</span></Table.Th>}</Table.Tr>
            </Table.Thead>
            <Table.Tbody>
              {worstFirst(status).map((m) => (
                <Table.Tr key={m.id}>
                  <Identity m={m} status={status} />
                  <Cells m={m} status={status} />
                  {mayAct && <Table.Td w={48}><Actions m={m} status={status} onAct={onAct} /></Table.Td>}
                </Table.Tr>
              ))}
            </Table.Tbody>
          </Table>
        </ScrollBox>
      </Paper>
    </div>
  )
}

type Of = { m: MemberJson; status: StatusResponseJson }
const nothing = <Text span size="sm" c="dimmed">{t.noData}</Text>

function Identity({ m, status }: Of) {
  const slow = m.healthy && !m.draining && !m.lowOnMemory && slowness(m, status).length > 0
  return (
    <>
      <Table.Th scope="row"><TextLink to="/ops/nodes/$id" params={{ id: m.id ?? '' }} size="sm" className="app-quiet" underline="hover">{nameOf(m)}</TextLink><Text size="xs" c="dimmed">{m.address}</Text></Table.Th>
      <Table.Td><Badge variant={m.leader ? 'filled' : 'default'}>{m.leader ? t.roles.leader : m.voter ? t.roles.voter : t.roles.replica}</Badge></Table.Td>
      <Table.Td maw={220}>
        <Badge variant="light" color={slow ? 'yellow' : m.healthy && !m.draining && !m.lowOnMemory ? 'green' : 'red'}>{slow ? t.states.slow : state(m)}</Badge>
        {m.reason && (m.reachable ? <Text size="xs">{m.reason}</Text> : <details><summary>{texts.common.details}</summary><Text size="xs" className="app-wrap">{m.reason}</Text></details>)}
      </Table.Td>
    </>
  )
}

function Speed({ m, status }: Of) {
  const slow = slowness(m, status)
  const cell = (what: Measure) => {
    const took = measured(m, what, status.node)
    if (took === undefined) return what === 'roundTrip' && m.id === status.node ? <Text span size="sm" c="dimmed">{t.self}</Text> : nothing
    const most = Math.max(...(status.members ?? []).map((o) => measured(o, what, status.node) ?? 0))
    const isSlow = slow.some((s) => s.what === what)
    return <>{span(took)}{isSlow && <b> {t.isSlow}</b>}<Progress.Root size={4} mt={4} w={84} aria-hidden><Progress.Section withAria={false} value={(100 * took) / most} color={isSlow ? 'yellow.7' : 'sea.5'} /></Progress.Root></>
  }
  return (
    <>
      {measures.map((what) => <Table.Td key={what}>{cell(what)}</Table.Td>)}
      <Table.Td>{Number(m.totalBytes) > 0 ? t.free(bytes(m.freeBytes ?? 0), bytes(m.totalBytes ?? 0)) : nothing}</Table.Td>
    </>
  )
}

function Replication({ m }: Of) {
  const contact = seconds(m.lastContact)
  const skew = seconds(m.clockSkew)
  const known = m.reachable
  return (
    <>
      <Table.Td>{known && m.term ? count(m.term) : nothing}</Table.Td>
      <Table.Td>{known ? count(m.applied ?? 0) : nothing}</Table.Td>
      <Table.Td>{known ? count(m.lag ?? 0) : nothing}</Table.Td>
      <Table.Td>{contact === undefined ? nothing : contact === 0 ? t.now : t.before(span(contact))}</Table.Td>
      <Table.Td>{!known || skew === undefined ? nothing : Math.abs(skew) < 0.001 ? t.together : skew < 0 ? t.behind(span(-skew)) : t.ahead(span(skew))}</Table.Td>
      <Table.Td>{m.build || nothing}</Table.Td>
      <Table.Td><Id of={m.id ?? ''} /></Table.Td>
    </>
  )
}

function Actions({ m, status, onAct }: { m: MemberJson; status: StatusResponseJson; onAct: (a: Action) => void }) {
  const blocked = whyNotRemove(status, m)
  const noTransfer = m.leader ? t.isLeader : !m.voter ? t.onlyVoters : !m.reachable ? t.unreachable : ''
  const item = (kind: Action['kind'], label: string, reason = '') => (
    <Menu.Item disabled={!!reason} onClick={() => onAct({ kind, member: m })}>{label}{reason && <Text size="xs">{reason}</Text>}</Menu.Item>
  )
  return (
    <Menu position="bottom-end" withInitialFocusPlaceholder={false}>
      <Menu.Target><ActionIcon variant="subtle" color="gray" size={30} aria-label={texts.common.actionsFor(nameOf(m))}><Icon name="more" /></ActionIcon></Menu.Target>
      <Menu.Dropdown>
        {item('transfer', t.transfer, noTransfer)}
        {m.voter ? item('demote', t.demote, blocked) : item('promote', t.promote)}
        <Menu.Divider />
        <Menu.Item c="var(--mantine-color-error)" onClick={() => onAct({ kind: 'remove', member: m, blocked })}>{t.remove}</Menu.Item>
      </Menu.Dropdown>
    </Menu>
  )
}
