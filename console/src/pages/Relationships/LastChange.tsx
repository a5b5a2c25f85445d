import { Alert, Group, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import type { Outcome } from '../../api/plans'
import { Affected } from '../../components/Affected'
import { Gains } from '../../components/Comparison/Gains'
import { KeptBans } from '../../components/KeptBans'
import { Failure } from '../../components/Failure'
import { Undo } from '../../components/Undo'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'

const t = texts.changes.undo

/** LastChange reports a delete or an import, and offers to undo all of it until it is dismissed. */
export function LastChange({ outcome, onClose }: { outcome: Outcome; onClose: () => void }) {
  const { revision } = outcome
  const found = useMutation({ mutationFn: (find: () => Promise<string>) => find() })
  const current = found.variables === revision // and not an earlier change
  return (
    <>
      <Alert variant="light" py={8} className="app-no-shrink" withCloseButton closeButtonLabel={texts.common.close} onClose={onClose}>
        <Group gap="sm">
          <Text size="sm">{outcome.text}</Text>
          {revision && (
            <WriteButton size="compact-sm" variant="default" loading={found.isPending} onClick={() => found.mutate(revision)}>
              {t.action}
            </WriteButton>
          )}
        </Group>
        <Affected past items={outcome.items ?? []} inView={2} />
      </Alert>
      <KeptBans of={outcome.planned.plan} stage="written" />
      <Gains of={outcome.planned} stage={outcome.interrupted ? 'interrupted' : 'written'} />
      {current && found.isError && <Failure error={found.error} what={t.planning} />}
      {current && found.data && (
        <Undo
          selection={{ revisions: [{ first: found.data }], whole: true }}
          indivisible
          onClose={(undone) => (undone ? onClose() : found.reset())}
        />
      )}
    </>
  )
}
