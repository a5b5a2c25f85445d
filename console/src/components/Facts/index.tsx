import type { ReactNode } from 'react'
import { Paper, SimpleGrid, Text } from '@mantine/core'
import { texts } from '../../lib/texts'

export type Fact = { label: string; value: ReactNode }

/** Facts are names with values; what is not known says so, and is not 0. */
export function Facts({ facts, cols = 4 }: { facts: Fact[]; cols?: number }) {
  return (
    <Paper withBorder p="md">
      <SimpleGrid component="dl" cols={{ base: 2, md: cols }} m={0}>
        {facts.map((f) => (
          <div key={f.label}>
            <Text component="dt" size="xs" c="dimmed">{f.label}</Text>
            <Text component="dd" fw={600} className="app-wrap">{f.value ?? <Text span c="dimmed">{texts.operations.noData}</Text>}</Text>
          </div>
        ))}
      </SimpleGrid>
    </Paper>
  )
}
