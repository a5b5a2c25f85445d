import { Alert, Group, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import type { Deletion } from '../../api/relationships'
import { resolve } from '../../api/revisions'
import { selectionOf } from '../../api/undo'
import { Failure } from '../../components/Failure'
import { Undo } from '../../components/Undo'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'

const t = texts.changes.undo

/** Deleted confirms a delete, and offers Undo until it is dismissed. */
export function Deleted({ deletion, onClose }: { deletion: Deletion; onClose: () => void }) {
  const selection = useMutation({
    // Each batch is resolved, because others may have written between them.
    mutationFn: async () => {
      const revisions: string[] = []
      for (const token of deletion.tokens) revisions.push((await resolve({ token })).revision ?? '0')
      return selectionOf(revisions)
    },
  })
  return (
    <>
      <Alert variant="light" py={8} className="app-no-shrink" withCloseButton closeButtonLabel={texts.common.close} onClose={onClose}>
        <Group gap="sm">
          <Text size="sm">{deletion.text}</Text>
          {deletion.tokens.length > 0 && <WriteButton size="compact-sm" variant="default" loading={selection.isPending} onClick={() => selection.mutate()}>{t.action}</WriteButton>}
        </Group>
      </Alert>
      {selection.isError && <Failure error={selection.error} what={t.planning} />}
      {selection.data && <Undo selection={selection.data} onClose={(undone) => (undone ? onClose() : selection.reset())} />}
    </>
  )
}
