import { useState } from 'react'
import { SimpleGrid, Text, Title } from '@mantine/core'
import type { StatusResponseJson } from '../../api/gen/pemba/v1/cluster_pb'
import { Chart } from '../../components/Chart'
import { millis } from '../../lib/format'
import { texts } from '../../lib/texts'
import { nameOf } from './health'
import { measured } from './speed'

const t = texts.operations.cluster
const kept = 180 // readings: a quarter of an hour

/** Compared charts the members beside each other. They tell only their newest figures, so the page collects them while it is open. */
export function Compared({ status, time }: { status: StatusResponseJson; time: number }) {
  const [readings, setReadings] = useState([{ status, time }])
  if (readings.at(-1)?.time !== time) setReadings([...readings, { status, time }].slice(-kept))
  const members = status.members ?? []
  return (
    <section aria-labelledby="compared">
      <Title order={2} size="h5" id="compared">{t.compared}</Title>
      <Text size="sm" c="dimmed" mb="xs">{t.comparedAbout}</Text>
      <SimpleGrid cols={{ base: 1, md: 3 }} spacing="sm">
        {(['checkP99', 'logWrite', 'roundTrip'] as const).map((what) => (
          <Chart key={what} title={t.measures[what]} unit=" ms" times={readings.map((r) => r.time)}
            lines={members.map((m) => ({ name: nameOf(m, members), values: readings.map(({ status: s }) => millis(measured(s.members?.find((o) => o.id === m.id), what, s.node))) }))} />
        ))}
      </SimpleGrid>
    </section>
  )
}
