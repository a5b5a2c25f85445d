import { useEffect, useRef, useState } from 'react'
import { Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { exportAll } from '../../api/browse'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { download } from '../../lib/download'
import { filterText, type Filter } from '../../lib/filter'
import { count } from '../../lib/format'
import { decodeObjects } from '../../lib/ids'
import { relationshipText } from '../../lib/relationship'
import { texts } from '../../lib/texts'

const t = texts.relationships

/** Export writes what a filter selects, or everything, into a file. */
export function Export({ filter, onDone }: { filter: Filter; onDone: () => void }) {
  const [read, setRead] = useState(0)
  const stop = useRef<AbortController>(null)
  useEffect(() => () => stop.current?.abort(), []) // nobody looks any more
  const run = useMutation({
    mutationFn: async () => {
      stop.current = new AbortController()
      const lines: string[] = []
      for await (const rows of exportAll(filter, stop.current.signal)) setRead(lines.push(...rows.map(relationshipText)))
      download('relationships.txt', lines.join('\n') + '\n', 'text/plain')
    },
  })
  return (
    <DialogForm action={t.export} stored={false} dirty={false} busy={run.isPending} onCancel={onDone} onSubmit={() => run.mutate(undefined, { onSuccess: onDone })}>
      <Text size="sm">{t.exportHint}</Text>
      {filterText(filter) && <Text className="app-mono" size="sm">{decodeObjects(filterText(filter))}</Text>}
      {run.isPending && <Text role="status" size="sm">{t.exported(count(read))}</Text>}
      {run.isError && <Failure error={run.error} what={t.export} />}
    </DialogForm>
  )
}
