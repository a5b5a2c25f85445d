import { useRef, useState } from 'react'
import { Alert, Button, Checkbox, FileButton, Stack, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { getRouteApi } from '@tanstack/react-router'
import type { Options } from '../../api/client'
import { isDeclined } from '../../api/errors'
import { atLeast, useMe } from '../../api/me'
import { parseStoreFile, useModelDiagnosis, type StoreFile } from '../../api/modelTools'
import { usePlannedChange, type Planned } from '../../api/plans'
import { update } from '../../api/relationships'
import { relationshipOf, writeTuples } from '../../api/stores'
import { planWrite } from '../../api/writes'
import { ChangeForm } from '../../components/ChangeForm'
import { Coded } from '../../components/Coded'
import { Dialog } from '../../components/Dialog'
import { Failure } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { Partial } from '../../components/Outcome'
import { PlanSummary } from '../../components/Plan'
import { imported, type Imported } from '../../lib/importer'
import { texts } from '../../lib/texts'
import { example, exampleCheck } from './example'
import { keyText } from './fields'
import { Plan } from './Plan'
import { Failed } from './states'

const t = texts.stores.importing
const route = getRouteApi('/shell/workbench/stores/$id')

type Props = { storeId: string; newest: string; onClose: () => void }

/** Import adds the model and the tuples of a file to a store. Without given, it asks for the file. */
export function Import({ given, ...props }: Props & { given?: StoreFile }) {
  const parse = useMutation({ mutationFn: parseStoreFile })
  const reset = useRef<() => void>(null) // so that a corrected file can be chosen again
  const file = given ?? parse.data
  return (
    <Dialog opened onClose={props.onClose} title={t.title} size="xl">
      {file ? <Content file={file} {...props} /> : (
        <Stack>
          <Text size="sm">{t.hint}</Text>
          <FileButton resetRef={reset} accept=".fga,.yaml,.yml,.json,.jsonl,.ndjson,.csv" onChange={(f) => { if (f) parse.mutate(f); reset.current?.() }}>
            {(button) => <Button {...button} w="fit-content" loading={parse.isPending} data-autofocus>{texts.relationships.importFile}</Button>}
          </FileButton>
          {parse.isError && <Failure error={parse.error} what={t.reading} />}
        </Stack>
      )}
    </Dialog>
  )
}

const unplanned: Planned = { plan: {} }

/** planTuples has no plan for a file with tuples that the import skips: invalid ones, and those stored with another condition. */
async function planTuples(storeId: string, file: StoreFile, o: Options): Promise<Planned> {
  try {
    const planned = await planWrite({ storeId, write: { updates: file.tuples.map((tuple) => update('touch', relationshipOf(tuple))) } }, o)
    return Number(planned.plan.changed ?? 0) > 0 ? unplanned : planned
  } catch (e) {
    if (isDeclined(e)) return unplanned
    throw e
  }
}

function Content({ file, storeId, newest, onClose }: Props & { file: StoreFile }) {
  const admin = atLeast(useMe().workbench, 'admin')
  const [withModel, setWithModel] = useState(admin && file.model !== '')
  const diagnosis = useModelDiagnosis(file.model, withModel)
  const model = withModel ? diagnosis.data?.modelJson : undefined
  const total = file.tuples.length
  const ready = withModel ? !!model : total > 0 && newest !== ''
  const run = usePlannedChange({
    input: [withModel, ready],
    plan: ready ? async (o) => (withModel ? unplanned : planTuples(storeId, file, o)) : undefined,
    write: async (_, attempt) => imported(file.tuples.map(keyText), await writeTuples(storeId, file.tuples, model, newest, attempt)),
  })
  return (
    <ChangeForm change={run} action={t.action} dirty={run.writing} stoppable summary={<PlanSummary of={run.plan} />} onWritten={() => undefined} onClose={onClose}
      result={run.result && <Result file={file} withModel={withModel} {...run.result} onClose={onClose} />}>
      <Text size="sm" className="app-wrap" ref={focus} tabIndex={-1} style={{ outline: 'none' }}>{t.contains(file.name, file.model !== '', total)} {total > 0 && t.keeps} {file.tests > 0 && t.tests}</Text>
      {file.model !== '' && <Checkbox label={t.withModel} description={!admin && t.adminOnly} checked={withModel} disabled={!admin || run.writing} onChange={(e) => setWithModel(e.currentTarget.checked)} />}
      {!withModel && newest === '' && <Alert color="yellow" variant="light" title={texts.stores.model.none} />}
      {diagnosis.isLoading && <Loading rows={2} />}
      {withModel && <Failed query={diagnosis} what={t.reading} />}
      {withModel && diagnosis.data?.problems?.map(({ range, message = '' }) => (
        <Alert key={message} color="red" variant="light" title={t.invalid}><Coded>{range?.startLine ? texts.stores.ask.line(range.startLine, message) : message}</Coded></Alert>
      ))}
      {model && newest !== '' && !run.writing && <>{total > 0 && <Text size="sm" c="dimmed">{t.planHint}</Text>}<Plan model={model} newest={newest} /></>}
    </ChangeForm>
  )
}

/** focus keeps the keyboard in the dialog when its content is replaced. */
const focus = (element: HTMLElement | null) => element?.focus()

function Result({ file, withModel, done, failed, onClose }: Imported & { file: StoreFile; withModel: boolean; onClose: () => void }) {
  const navigate = route.useNavigate()
  const total = file.tuples.length
  return (
    <>
      <Alert color={done === total ? 'green' : 'yellow'} variant="light" role="status">{withModel && texts.stores.editor.saved} {total > 0 && t.imported(done, total)}</Alert>
      <Partial done={done} failed={failed} name="refused.tsv" />
      {file === example && <Button variant="default" w="fit-content" onClick={() => { onClose(); void navigate({ search: { tab: 'check', ...exampleCheck } }) }}>{t.tryCheck}</Button>}
    </>
  )
}
