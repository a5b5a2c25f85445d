import { useEffect, useRef, useState } from 'react'
import { Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { diagnoseModel } from '../../api/modelTools'
import { readStore } from '../../api/stores'
import { Coded } from '../../components/Coded'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { download } from '../../lib/download'
import { texts } from '../../lib/texts'
import { storeFile } from './file'

const t = texts.stores.exporting

/** Export downloads the newest model and all tuples as a store file. */
export function Export({ storeId, onClose }: { storeId: string; onClose: () => void }) {
  const [read, setRead] = useState(0)
  const stop = useRef<AbortController>(null)
  useEffect(() => () => stop.current?.abort(), [])
  const run = useMutation({
    mutationFn: async () => {
      stop.current = new AbortController()
      const { signal } = stop.current
      const { name, text, model, tuples } = await readStore(storeId, setRead, signal)
      const printable = (await diagnoseModel(text, signal)).modelJson // the language cannot express every JSON model
      download(`${name}.fga.yaml`, storeFile(name, printable ? text : JSON.stringify(model), tuples), 'application/yaml')
    },
  })
  return (
    <Dialog opened onClose={onClose} title={t.title}>
      <DialogForm action={t.action} stored={false} dirty={false} busy={run.isPending} onCancel={onClose} onSubmit={() => run.mutate(undefined, { onSuccess: onClose })}>
        <Text size="sm"><Coded>{t.hint}</Coded></Text>
        {run.isPending && <Text size="sm" role="status">{t.read(read)}</Text>}
        {run.isError && <Failure error={run.error} what={t.action} />}
      </DialogForm>
    </Dialog>
  )
}
