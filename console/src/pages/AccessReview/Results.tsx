import { useMemo } from 'react'
import { Alert, Button, Group, Text } from '@mantine/core'
import { useNavigate } from '@tanstack/react-router'
import { useAccessList, type AccessQuery } from '../../api/accessList'
import { withoutOptions } from '../../api/messages'
import { useAllNames } from '../../api/portal/names'
import { AsOf } from '../../components/AsOf'
import { Coded } from '../../components/Coded'
import { CsvButton } from '../../components/CsvButton'
import { DataTable } from '../../components/DataTable'
import { Empty } from '../../components/Empty'
import { Failure } from '../../components/Failure'
import { TextLink } from '../../components/links'
import { sortPairs, type AccessPair, type AccessRow } from '../../lib/accessPairs'
import { texts } from '../../lib/texts'
import { columns, isEveryone, toCells } from './columns'

const t = texts.accessReview
const keyOf = (p: AccessPair) => p.key

/** maxNamed bounds the requests for names. A longer list is ordered by ids. */
const maxNamed = 5_000

/** useSorted orders a list once it has ended, so that rows do not move while others arrive. */
function useSorted(pairs: AccessPair[], running: boolean): AccessPair[] {
  const objects = useMemo(() => (running ? [] : [...new Set(pairs.flatMap((p) => [p.resource, p.subject]))]), [pairs, running])
  const names = useAllNames(objects, objects.length <= maxNamed)
  return useMemo(() => (running ? pairs : sortPairs(pairs, names)), [pairs, running, names])
}

/** Results exports only a list that has reached its end, because a file would not show that rows are missing. */
export function Results({ query, round, onRepeat }: { query: AccessQuery; round: number; onRepeat: () => void }) {
  const navigate = useNavigate()
  const { rows, pairs, summary, unlistedStores, time, running, error, stop } = useAccessList(query, round)
  const sorted = useSorted(pairs, running)
  if (error) return <Failure error={error} what={texts.workbench.pages.access} retry={onRepeat} />
  const complete = !!summary?.complete
  const unanswered = pairs.filter((p) => p.rows.some((r) => r.access === 'error')).length
  const explain = ({ resource, permission, subject }: AccessRow) =>
    void navigate({ to: '/workbench/check', search: { resource, permission, subject, at: query.at, context: query.context } })
  return (
    <>
      <Group justify="space-between">
        <Group gap="sm">
          <Text fw={600} role="status">
            {complete ? t.found(pairs.length) : t.running(pairs.length)}
          </Text>
          {rows.length > pairs.length && <Text size="sm">{t.permissions(rows.length)}</Text>}
          {running && (
            <Button size="compact-sm" color="red" variant="light" onClick={stop}>
              {texts.common.stop}
            </Button>
          )}
          {summary && <AsOf token={summary.beforeAt?.token} time={time} busy={false} onRefresh={onRepeat} />}
        </Group>
        {complete && (
          <CsvButton file="access.csv" objects={() => pairs.flatMap((p) => [p.resource, p.subject])} rows={(of) => toCells(rows, of)}>
            {t.export}
          </CsvButton>
        )}
      </Group>
      {!running && (!complete || unanswered > 0) && (
        <Alert color="yellow" variant="light" role="alert" title={t.incomplete} flex="none">
          {complete ? t.unanswered(unanswered) : <Coded>{summary?.limit ? withoutOptions(summary.limit) : t.stopped}</Coded>}
        </Alert>
      )}
      {unlistedStores && (
        <Alert color="yellow" variant="light" className="app-wrap" flex="none">
          {t.unlistedStores(unlistedStores)}{' '}
          <TextLink to="/workbench/stores" c="inherit" inherit>
            {texts.plan.openStores}
          </TextLink>
        </Alert>
      )}
      {summary?.coverage?.scoped && <Text size="sm">{t.scoped}</Text>}
      {complete && rows.length === 0 && (
        <Empty kind="noMatch" title={t.none}>
          {t.noneHint}
        </Empty>
      )}
      {rows.length > 0 && (
        <DataTable<AccessPair>
          label={t.access}
          counted
          rows={sorted}
          rowKey={keyOf}
          rowName={keyOf}
          columns={columns}
          actions={(p) =>
            p.rows.map((r) => ({
              label: t.why(r.permission),
              onClick: () => explain(r),
              reason: isEveryone(r) ? texts.workbench.wildcard : undefined,
            }))
          }
        />
      )}
    </>
  )
}
