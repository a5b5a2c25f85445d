import { useMemo } from 'react'
import { Alert, Text } from '@mantine/core'
import type { ExplainResponseJson } from '../../api/gen/pemba/v1/explain_service_pb'
import { useNames } from '../../api/portal/names'
import { moment } from '../../lib/format'
import { denial } from '../../lib/spoken'
import { answerOf, tree, type Answer } from '../../lib/steps'
import { texts } from '../../lib/texts'
import { ShortId } from '../ShortId'
import { Summary } from './Summary'

const t = texts.explanation
export const colors: Record<Answer, string> = { yes: 'green', no: 'red', conditional: 'violet', undecided: 'yellow' }
export const marks: Record<Answer, string> = { yes: '✓', no: '✕', conditional: '?', undecided: '!' }

type Asked = { subject: string; permission: string; resource: string }

/** AnswerLine is the answer in a word, followed by its summary. */
export function AnswerLine({ question, answer: r }: { question: Asked; answer: ExplainResponseJson }) {
  const answer = r.undecided ? 'undecided' : answerOf(r.permissionship)
  const root = useMemo(() => tree(r.steps ?? []), [r])
  const names = useNames([question.subject, question.resource])
  const sentence = answer === 'no' ? denial(question.subject, question.permission, question.resource, names) + (root?.reason ? ' ' + t.never(root.reason) : '') : r.undecided
  const missing = r.partialCaveatInfo?.missingRequiredContext ?? []
  const title = { yes: t.granted, no: t.notGranted, conditional: t.dependsOn(missing), undecided: t.undecided }[answer]
  return (
    <Alert color={colors[answer]} variant="light" role="status" title={`${marks[answer]} ${title}`} data-answer={answer} classNames={{ title: 'app-answer' }}>
      {sentence && <Text size="sm" className="app-wrap"><ShortId of={sentence} /></Text>}
      {root && !r.undecided && <Summary root={root} subject={question.subject} partial={!!r.stepsLeftOut} />}
      {r.expiresAt && <Text size="sm" c="dimmed">{t.until(moment(new Date(r.expiresAt)))}</Text>}
    </Alert>
  )
}
