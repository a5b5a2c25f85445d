import { use, useEffect, useRef } from 'react'
import { Alert, Button, Group, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import type { SubjectDeletionJson, UndoConflictJson, UndoSelectionJson, UndoSummaryJson } from '../api/gen/pemba/v1/change_service_pb'
import { InStore } from '../api/inStore'
import {
  groupConflicts,
  isLaterChange,
  keptDeletions,
  selectableConflicts,
  widen,
  type ConflictGroup,
  type WiderUndo,
} from '../api/undoConflicts'
import { texts } from '../lib/texts'
import { Failure } from './Failure'
import { Said } from './Said'
import { useDecoder } from './useDecoder'
import { Written } from './Written'

const t = texts.changes.undo
const shownCauses = 3
const shownExamples = 3 // of each cause

function Cause({ of: c }: { of: UndoConflictJson }) {
  if (c.unsafe) return t.conflictUnsafe
  if (c.leaver) return t.conflictLeaver
  if (c.ineffective)
    return (
      <>
        {t.conflictIneffective} <Written of={c} verb={t.requested} />
      </>
    )
  return isLaterChange(c) ? <Written of={c} verb={t.decided} /> : t.needsExcluded
}

/** UndoConflicts shows a count and some examples for the revisions with the most conflicts. */
export function UndoConflicts({ of: s }: { of: UndoSummaryJson }) {
  const { conflicts = [], conflicted = '0' } = s
  if (Number(conflicted) === 0) return null
  const groups = groupConflicts(s)
  const count = Number(conflicted) > conflicts.length ? t.groupAtLeast : t.group
  return (
    <div>
      <Text size="sm" fw={600}>
        {s.unsafe || conflicts.some((c) => c.ineffective || c.leaver) ? t.skipped(conflicted) : t.conflicts(conflicted)}
      </Text>
      {groups.slice(0, shownCauses).map((group, i) => (
        <div key={i} className="app-change">
          <Text size="xs" c="dimmed">
            {count(group.length)} <Cause of={group[0]} />
          </Text>
          {group.slice(0, shownExamples).map((c, k) => (
            <div key={k}>
              <Said of={c.relationship ?? {}} />
            </div>
          ))}
        </div>
      ))}
      {groups.length > shownCauses && <Text size="sm">{t.otherRevisions(groups.length - shownCauses)}</Text>}
      <SubjectDeletions of={keptDeletions(s)} />
    </div>
  )
}

/** SubjectDeletions says what these revisions did, because Changes omits those without effect. */
function SubjectDeletions({ of: deletions }: { of: SubjectDeletionJson[] }) {
  const decode = useDecoder()
  if (deletions.length === 0) return null
  return (
    <div className="app-wrap">
      <Text size="sm" fw={600} mt="xs">
        {t.deletions}
      </Text>
      {deletions.slice(0, shownCauses).map(({ revision = '', actor, subject, others = false }) => (
        <Text key={revision} size="sm">
          <Written of={{ actor }} verb={t.deletedBy(revision)} />
          {t.deletion(subject && decode(subject), others)}
        </Text>
      ))}
      {deletions.length > shownCauses && <Text size="sm">{t.otherRevisions(deletions.length - shownCauses)}</Text>}
    </div>
  )
}

type Props = { summary: UndoSummaryJson; original: UndoSummaryJson; selection: UndoSelectionJson; onFound: (wider: WiderUndo) => void }

/** IncludeLater offers to select the conflicting revisions too. It writes nothing. */
export function IncludeLater({ summary, original, selection, onFound }: Props) {
  const storeId = use(InStore)
  const running = useRef<AbortController>(null)
  useEffect(() => () => running.current?.abort(), [])
  const search = useMutation({
    mutationFn: () => {
      running.current = new AbortController()
      return widen(selection, summary, original, storeId, running.current.signal)
    },
  })
  if (selectableConflicts(summary, original).length === 0) return null
  const start = () =>
    search.mutate(undefined, {
      onSuccess: (result) => {
        if ('selection' in result) onFound(result)
      },
    })
  return (
    <>
      <Group justify="space-between" gap="xs">
        <Text size="sm">{t.later}</Text>
        <Button variant="default" size="xs" loading={search.isPending} onClick={start}>
          {t.selectLater}
        </Button>
      </Group>
      {search.data && 'advice' in search.data && (
        <Alert color="yellow" variant="light" title={t.noSuggestion}>
          <Text size="sm">{search.data.advice}</Text>
          <SubjectDeletions of={search.data.deletions} />
        </Alert>
      )}
      {search.error && <Failure error={search.error} what={t.planning} />}
    </>
  )
}

/** Overrides begins with the smallest, so that the runs of a job do not hide a single revocation. */
export function Overrides({ of: groups, onKeep }: { of: ConflictGroup[]; onKeep: () => void }) {
  const smallest = groups.toSorted((a, b) => a.length - b.length).slice(0, shownCauses)
  return (
    <Alert color="yellow" variant="light" title={t.overrides(groups.length)} className="app-wrap">
      {smallest.map(([c, ...others]) => (
        <div key={c.revision} className="app-change">
          <Text size="xs">
            <Written of={c} verb={t.decided} />
          </Text>
          <Said of={c.relationship ?? {}} /> {others.length > 0 && t.andOthers}
        </div>
      ))}
      {groups.length > shownCauses && <Text size="sm">{t.otherRevisions(groups.length - shownCauses)}</Text>}
      <Button mt="xs" variant="default" size="xs" onClick={onKeep}>
        {t.keepLater}
      </Button>
    </Alert>
  )
}
