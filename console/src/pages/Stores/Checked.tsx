import { Group, List, Paper, Text, Title } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import type { RelationshipUpdateJson } from '../../api/gen/authzed/api/v1/core_pb'
import { useExplanation, useRefresh, type Question, type Scope } from '../../api/stores'
import { AsOf } from '../../components/AsOf'
import { CopyButton } from '../../components/CopyButton'
import { Explanation } from '../../components/Explanation'
import { AnswerLine } from '../../components/Explanation/AnswerLine'
import { Loading } from '../../components/Loading'
import { ShortId } from '../../components/ShortId'
import { list } from '../../lib/format'
import { objectText, subjectText } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { keyText } from './fields'
import { Failed } from './states'

const t = texts.explanation
const route = getRouteApi('/shell/workbench/stores/$id')

function say({ operation, relationship: r }: RelationshipUpdateJson): string {
  const tuple = keyText({ user: subjectText(r?.subject), relation: r?.relation ?? '', object: objectText(r?.resource) })
  return operation === 'OPERATION_DELETE' ? t.removes(tuple) : t.adds(tuple)
}

/** Checked is the answer to a check, with its explanation. */
export function Checked({ scope, question }: { scope: Scope; question: Question }) {
  const { view = 'tree' } = route.useSearch()
  const navigate = route.useNavigate()
  const answer = useExplanation(scope, question)
  const refresh = useRefresh(scope.storeId)
  if (answer.isPending) return <Loading rows={3} />
  if (answer.isError) return <Failed query={answer} what={texts.workbench.check.checking} />
  const remedies = (answer.data.remedies ?? []).map((r) => list((r.changes ?? []).map(say)))
  return (
    <>
      <AnswerLine question={{ subject: question.user, permission: question.relation, resource: question.object }} answer={answer.data} />
      <Group justify="space-between">
        <AsOf token={answer.data.checkedAt?.token} time={answer.dataUpdatedAt} busy={answer.isFetching} onRefresh={refresh} />
        <CopyButton value={window.location.href}>{texts.workbench.check.copyLink}</CopyButton>
      </Group>
      {remedies.length > 0 && (
        <Paper withBorder p="md" component="section" aria-label={t.nearest}>
          <Title order={2} size="h5">{t.nearest}</Title>
          <Text size="sm" c="dimmed" mb="xs">{t.nearestHint}</Text>
          <List size="sm" spacing={4}>{remedies.map((text) => <List.Item key={text}><span className="app-mono"><ShortId of={text} /></span></List.Item>)}</List>
        </Paper>
      )}
      <Explanation answer={answer.data} live={false} view={view} onView={(to) => void navigate({ search: (old) => ({ ...old, view: to }), replace: true, resetScroll: false })} />
    </>
  )
}
