import { useState } from 'react'
import { Button, Group, Paper, SimpleGrid, Table, Text, Title } from '@mantine/core'
import { atLeast, useMe } from '../../api/me'
import { useNode, useSeries } from '../../api/node'
import type { SeriesPointJson } from '../../api/gen/pemba/console/v1/node_pb'
import type { MemberJson } from '../../api/gen/pemba/v1/cluster_pb'
import { Chart } from '../../components/Chart'
import { ScrollBox } from '../../components/ScrollBox'
import { clock, count, millis, seconds, span } from '../../lib/format'
import { texts } from '../../lib/texts'

const t = texts.operations.cluster
const perMinute = 12 // points

const number = (n: number | string | null | undefined): number | undefined => (n === undefined || n === null || n === 'NaN' ? undefined : Number(n))
const percent = (n: number | undefined): string | undefined => (n === undefined ? undefined : `${(n * 100).toFixed(1)} %`)
const short = (n: number | undefined): string | undefined => (n === undefined ? undefined : n < 10 ? n.toFixed(1) : count(Math.round(n)))

/** Activity is what this node did lately, as charts or as a table. */
export function Activity({ member }: { member: MemberJson | undefined }) {
  const [table, setTable] = useState(false)
  const points = useSeries().data?.points ?? []
  const mayDescribe = atLeast(useMe().operations, 'admin')
  const commit = useNode(member?.id ?? '', mayDescribe).data?.raft?.commitIndex
  const times = points.map((p) => Date.parse(p.time ?? ''))
  const line = (value: (p: SeriesPointJson) => number | undefined, name = '') => ({ name, values: points.map(value) })
  return (
    <section aria-labelledby="activity">
      <Group justify="space-between" mb="xs">
        <div>
          <Title order={2} size="h5" id="activity">{t.thisNode}</Title>
          <Text size="sm" c="dimmed">{t.series}{commit && ` · ${t.cards.commit} ${count(commit)}`}</Text>
        </div>
        {points.length > 0 && <Button variant="default" size="xs" onClick={() => setTable(!table)}>{table ? t.seriesCharts : t.seriesTable}</Button>}
      </Group>
      {table ? <SeriesTable points={points} /> : (
        <SimpleGrid cols={{ base: 1, xs: 2, md: 3 }} spacing="sm">
          <Chart title={t.cards.checks} unit="/s" times={times} lines={[line((p) => number(p.checksPerSecond))]} />
          <Chart title={t.cards.latency} unit=" ms" times={times} lines={[line((p) => millis(seconds(p.checkP50)), 'p50'), line((p) => millis(seconds(p.checkP99)), 'p99')]} />
          <Chart title={t.cards.cache} unit=" %" times={times} lines={[line((p) => number(p.cacheHitRatio) && 100 * Number(p.cacheHitRatio))]} />
          <Chart title={t.cards.writes} unit="/s" times={times} lines={[line((p) => number(p.writesPerSecond))]} />
          <Chart title={t.cards.failures} unit="/s" times={times} lines={[line((p) => number(p.failuresPerSecond))]} />
          <Chart title={t.cards.lag} unit="" times={times} lines={[line((p) => number(p.lag))]} />
        </SimpleGrid>
      )}
    </section>
  )
}

function SeriesTable({ points }: { points: SeriesPointJson[] }) {
  const shown = points.filter((_, i) => (points.length - 1 - i) % perMinute === 0)
  const cell = (text: string | undefined) => text ?? texts.operations.noData
  return (
    <Paper withBorder p="sm">
      <Text size="sm" c="dimmed">{t.minutes}</Text>
      <ScrollBox label={t.series}>
        <Table verticalSpacing={4}>
          <Table.Thead><Table.Tr>{t.seriesColumns.map((c) => <Table.Th key={c} scope="col">{c}</Table.Th>)}</Table.Tr></Table.Thead>
          <Table.Tbody>
            {shown.map((p) => {
              const p99 = seconds(p.checkP99)
              return (
                <Table.Tr key={p.time}>
                  <Table.Td>{p.time ? clock(new Date(p.time)) : ''}</Table.Td>
                  <Table.Td>{cell(short(number(p.checksPerSecond)))}</Table.Td>
                  <Table.Td>{cell(p99 === undefined ? undefined : span(p99))}</Table.Td>
                  <Table.Td>{cell(short(number(p.writesPerSecond)))}</Table.Td>
                  <Table.Td>{cell(percent(number(p.cacheHitRatio)))}</Table.Td>
                  <Table.Td>{cell(short(number(p.failuresPerSecond)))}</Table.Td>
                  <Table.Td>{count(p.lag ?? 0)}</Table.Td>
                </Table.Tr>
              )
            })}
          </Table.Tbody>
        </Table>
      </ScrollBox>
    </Paper>
  )
}
