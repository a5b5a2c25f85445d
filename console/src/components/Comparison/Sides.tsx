import { useMemo } from 'react'
import { Paper, SimpleGrid, Stack, Text, Title } from '@mantine/core'
import { subjectOf, useExplained, type Compared } from '../../api/comparison'
import type { AccessDifferenceJson } from '../../api/gen/pemba/v1/access_service_pb'
import type { ExplainResponseJson } from '../../api/gen/pemba/v1/explain_service_pb'
import { objectText } from '../../lib/relationship'
import { deciding, tree } from '../../lib/steps'
import { texts } from '../../lib/texts'
import { AnswerLine } from '../Explanation/AnswerLine'
import { StepTree } from '../Explanation/StepTree'
import { Failure } from '../Failure'
import { Loading } from '../Loading'

const t = texts.comparison

/** Sides explains one check before and after a change. */
export function Sides({ result, difference }: { result: Compared; difference: AccessDifferenceJson }) {
  const explained = useExplained(result, difference)
  if (explained.isPending) return <Loading rows={4} />
  if (explained.isError) return <Failure error={explained.error} what={t.explaining} retry={explained.refetch} />
  return (
    <SimpleGrid cols={{ base: 1, md: 2 }}>
      <Side title={t.before} of={difference} answer={explained.data.explanationBefore} />
      <Side title={t.after} of={difference} answer={explained.data.explanationAfter} />
    </SimpleGrid>
  )
}

function Side({ title, of: d, answer }: { title: string; of: AccessDifferenceJson; answer: ExplainResponseJson | undefined }) {
  const root = useMemo(() => {
    const all = tree(answer?.steps ?? [])
    return all && deciding(all)
  }, [answer])
  return (
    // Both summaries precede the trees, which would push the second off a narrow screen.
    <section aria-label={title} style={{ display: 'contents' }}>
      <Stack gap="xs">
        <Title order={3} size="h5">{title}</Title>
        {answer ? <AnswerLine question={{ resource: objectText(d.resource), permission: d.permission ?? '', subject: subjectOf(d) }} answer={answer} /> : <Text size="sm">{t.absent}</Text>}
      </Stack>
      <Stack gap="xs" style={{ order: 1 }}>
        {root && <Text size="sm" fw={600} hiddenFrom="md" aria-hidden>{title}</Text>}
        {root && <Paper withBorder p="xs" style={{ overflowX: 'auto' }}><StepTree root={root} onSelect={() => undefined} /></Paper>}
        {!!answer?.stepsLeftOut && <Text size="sm">{texts.explanation.leftOut(answer.stepsLeftOut)}</Text>}
      </Stack>
    </section>
  )
}
