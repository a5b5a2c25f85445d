import { Alert, List, Stack, Text } from '@mantine/core'
import type { ReviewSchemaResponseJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { parts, useReview } from '../../api/schemaTools'
import { Comparison } from '../../components/Comparison'
import { Failure } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { Reworded } from '../../components/Reworded'
import { list } from '../../lib/format'
import { texts } from '../../lib/texts'
import { Changes } from './Changes'
import { moveOf, Renames } from './Renames'

const t = texts.schema
const answers = texts.explanation.words

/** Proposal is a draft with its renames. first is true if there is no live schema to compare it with. */
export type Proposal = { text: string; renames: string[]; first: boolean }

/** Review is what a text would change, and what stands against it. */
export function Review({ proposal, sound, onRenames }: { proposal: Proposal; sound: boolean; onRenames: (renames: string[]) => void }) {
  const review = useReview(proposal.text, proposal.renames, sound)
  if (!sound) return <Text size="sm" p="xs">{t.writeFirst}</Text>
  return (
    <>
      {!proposal.first && <Renames value={proposal.renames} suggested={review.data?.suggestedRenames ?? []} onChange={onRenames} />}
      {review.isPending && <Loading rows={3} label={t.reviewing} />}
      {review.isError && <Failure error={review.error} what={t.reviewing} retry={review.refetch} />}
      {review.isSuccess && <Reviewed review={review.data} proposal={proposal} />}
    </>
  )
}

export function Reviewed({ review: r, proposal }: { review: ReviewSchemaResponseJson; proposal: Proposal }) {
  const changes = r.changes ?? []
  const assertions = r.assertions ?? []
  return (
    <Stack gap="xs" p="xs">
      {r.blocked && <Alert color="red" py={8} variant="light" title={t.blocked}>{r.refusal && <Reworded>{r.refusal}</Reworded>}</Alert>}
      {r.renameRefusals?.map((why) => <Alert key={why} color="red" py={8} variant="light" title={texts.comparison.renames.refused}><Reworded>{why}</Reworded></Alert>)}
      {r.renames?.map((m) => <Text key={m.rename} size="sm">{texts.comparison.renames.moves(m.rename ?? '', m.relationships ?? '0')}</Text>)}
      {!!r.notes?.length && <Alert color="yellow" py={8} variant="light">{r.notes.map((note, i) => <Reworded key={i}>{note}</Reworded>)}</Alert>}
      {!r.blocked && !proposal.first && changes.length + proposal.renames.length > 0 && (
        <Comparison schemaVersion={r.writtenAt?.token} request={{ schema: { text: proposal.text, parts, renames: proposal.renames.map(moveOf) } }} />
      )}
      {changes.length === 0 ? <Text size="sm">{t.unchanged}</Text> : <Changes changes={changes} />}
      {(r.unjudged?.length ?? 0) > 0 && <Alert color="yellow" variant="light" title={t.unjudged(list(r.unjudged ?? []))} />}
      {(r.assertionsRun ?? 0) > 0 && (
        <div>
          <Text size="sm" fw={600}>{t.assertionsRun(r.assertionsRun ?? 0)}. {assertions.length === 0 && t.assertionsSame}</Text>
          <List size="sm">
            {assertions.map((a, i) => (
              <List.Item key={i}>
                <span className="app-mono">{a.assertion?.text}</span>: {t.assertionChanges(a.now?.error || answers[a.now?.answer ?? 'ANSWER_UNSPECIFIED'], a.then?.error || answers[a.then?.answer ?? 'ANSWER_UNSPECIFIED'])}
                {a.then && !a.then.passed && <b>, {t.fails}</b>}
              </List.Item>
            ))}
          </List>
        </div>
      )}
    </Stack>
  )
}
