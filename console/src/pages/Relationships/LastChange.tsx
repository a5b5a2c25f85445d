import { Alert, Group, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { isIncomplete } from '../../api/errors'
import type { Outcome } from '../../api/writes'
import { Affected } from '../../components/Affected'
import { Gains } from '../../components/Comparison/Gains'
import { KeptBans } from '../../components/KeptBans'
import { Failure } from '../../components/Failure'
import { Undo } from '../../components/Undo'
import { useDecoder } from '../../components/useDecoder'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'

const t = texts.changes.undo

/** LastChange reports a change, and offers to undo all of it until it is dismissed. */
export function LastChange({ outcome, onClose }: { outcome: Outcome; onClose: () => void }) {
  const { revision, error } = outcome
  const decode = useDecoder()
  const interrupted = !!error && !(isIncomplete(error) && error.reason === 'INCOMPLETE') // which has written all its plan
  const found = useMutation({ mutationFn: (find: () => Promise<string>) => find() })
  const current = found.variables === revision // and not an earlier change
  return (
    <>
      <Alert variant="light" py={8} className="app-no-shrink" withCloseButton closeButtonLabel={texts.common.close} onClose={onClose}>
        <Group gap="sm">
          <Text size="sm">{decode(outcome.text)}</Text>
          {revision && (
            <WriteButton size="compact-sm" variant="default" loading={found.isPending} onClick={() => found.mutate(revision)}>
              {t.action}
            </WriteButton>
          )}
        </Group>
        <Affected past items={outcome.items ?? []} inView={2} />
      </Alert>
      <Gains of={outcome.planned} stage={interrupted ? 'interrupted' : 'written'} />
      {isIncomplete(error) && <Failure error={error} what={texts.common.errors.incomplete} />}
      <KeptBans of={outcome.planned.plan} stage="written" />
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
