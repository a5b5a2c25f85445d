import { Alert, Button, Group, Text } from '@mantine/core'
import type { PossibleLeaverJson, UndoSummaryJson } from '../api/gen/pemba/v1/change_service_pb'
import { texts } from '../lib/texts'
import { Said } from './Said'
import { ScrollBox } from './ScrollBox'
import { Written } from './Written'

const t = texts.changes.undo

type Include = ((subject: string) => void) | undefined

/** UndoLeavers lists the subjects who are skipped because they may have left. Without onInclude, the undo is done. */
export function UndoLeavers({ of: summary, onInclude }: { of: UndoSummaryJson; onInclude?: Include }) {
  const { possibleLeavers = [], possibleLeaverCount = '0' } = summary
  const unlisted = Number(possibleLeaverCount) - possibleLeavers.length
  if (possibleLeavers.length === 0) return null
  return (
    <Alert color="yellow" variant="light" title={t.leavers(possibleLeaverCount)}>
      <Text size="sm">{onInclude ? t.leaversPlanned : t.leaversWritten}</Text>
      <ScrollBox label={t.leavers(possibleLeaverCount)} low>
        {possibleLeavers.map((leaver) => <Leaver key={subjectOf(leaver)} leaver={leaver} onInclude={onInclude} />)}
        {unlisted > 0 && <Text size="sm">{texts.changes.moreUpdates(unlisted)}</Text>}
      </ScrollBox>
    </Alert>
  )
}

const subjectOf = ({ subject }: PossibleLeaverJson) => `${subject?.objectType ?? ''}:${subject?.objectId ?? ''}`

function Leaver({ leaver, onInclude }: { leaver: PossibleLeaverJson; onInclude: Include }) {
  const subject = subjectOf(leaver)
  return (
    <Group justify="space-between" wrap="nowrap" mt="xs">
      <div>
        {leaver.lost ? <Said of={leaver.lost} /> : <Text size="sm">{t.lostHidden(subject)}</Text>}
        <Text size="xs"><Written of={leaver} verb={t.lost} /></Text>
      </div>
      {onInclude && (
        <Button variant="default" size="xs" flex="none" aria-label={t.includeSubject(subject)} onClick={() => onInclude(subject)}>
          {t.include}
        </Button>
      )}
    </Group>
  )
}
