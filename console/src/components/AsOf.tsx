import { Button, Group, Switch, Text, Tooltip } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { resolve } from '../api/revisions'
import { clock } from '../lib/format'
import { texts } from '../lib/texts'
import { Instant } from './When'

type Props = {
  /** token is of the answer that is shown; time is when it came, which is shown only without a token. */
  token: string | undefined
  time: number
  busy: boolean
  onRefresh: () => unknown
  full?: boolean
  onFull?: (full: boolean) => void
}

/** AsOf names the revision that is shown and when it was written, and lets one ask again. */
export function AsOf({ token, time, busy, onRefresh, full, onFull }: Props) {
  const t = texts.common
  const revision = useQuery({
    queryKey: ['revision', token],
    queryFn: ({ signal }) => resolve({ token: { token } }, signal),
    enabled: !!token,
    staleTime: Infinity,
  })
  const at = new Date(time)
  return (
    <Group gap="md" wrap="wrap">
      <Text size="sm" c="dimmed">
        {!token && (time > 0 ? <>{t.readAt} <time dateTime={at.toISOString()}>{clock(at)}</time></> : t.loading)}
        {revision.data && <>{t.asOf} {revision.data.asOf && <><Instant at={revision.data.asOf} />, </>}{t.revision(revision.data.revision ?? '0')}</>}
        {revision.data?.time && <>, {t.written} <Instant at={revision.data.time} /></>}
      </Text>
      <Button size="compact-sm" variant="default" loading={busy} onClick={() => void onRefresh()}>{t.refresh}</Button>
      {onFull && (
        <Tooltip label={t.fullHint} multiline w={260} withArrow>
          <Switch size="sm" label={t.full} checked={full ?? false} onChange={(e) => onFull(e.currentTarget.checked)} />
        </Tooltip>
      )}
    </Group>
  )
}
