import { Stack, Text } from '@mantine/core'
import type { RevisionChangesJson } from '../../api/gen/pemba/v1/change_service_pb'
import { claimOf } from '../../components/Claim'
import { ComparisonBetween } from '../../components/Comparison'
import { Dialog } from '../../components/Dialog'
import { Updates } from '../../components/Updates'
import { Written } from '../../components/Written'
import { texts } from '../../lib/texts'
import { revisionOf, Summary } from './columns'

const t = texts.changes

/** Detail shows one revision, and compares access with the revision before it. */
export function Detail({ change: c, onClose }: { change: RevisionChangesJson; onClose: () => void }) {
  const previous = BigInt(revisionOf(c)) - 1n
  const total = Number(c.created ?? 0) + Number(c.replaced ?? 0) + Number(c.deleted ?? 0)
  return (
    <Dialog opened onClose={onClose} title={t.title(revisionOf(c))} size="xl">
      <Stack gap="sm">
        <Text size="sm"><Summary of={c} /> · <Written of={{ actor: c.actor, time: c.time, ...claimOf(c.metadata) }} /></Text>
        {Object.keys(c.metadata ?? {}).length > 0 && <Text size="sm" className="app-mono">{JSON.stringify(c.metadata)}</Text>}
        {total > 0 && <Updates first={c.examples ?? []} total={total} />}
        {previous > 0n && (total > 0 || c.schema || Number(c.tuples ?? 0) > 0) && <ComparisonBetween from={String(previous)} to={revisionOf(c)} />}
      </Stack>
    </Dialog>
  )
}
