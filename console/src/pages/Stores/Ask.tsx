import { Button, SimpleGrid, Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { useRefresh, type Scope } from '../../api/stores'
import { Coded } from '../../components/Coded'
import { Empty } from '../../components/Empty'
import { Form } from '../../components/Form'
import { Icon } from '../../components/Icon'
import { MomentInput } from '../../components/MomentInput'
import { optional } from '../../lib/search'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'
import { Checked } from './Checked'
import { faultsOf, isEmpty, partsOf, pick, questionOf, type Field, type Kind } from './fields'
import { LinesInput, NameInput, PartInput } from './inputs'
import { Listed } from './Listed'

const t = texts.stores.ask
const route = getRouteApi('/shell/workbench/stores/$id')

/** Ask is the form for a check or a list, and the answer to the question in the URL. */
export function Ask({ kind, scope }: { kind: Kind; scope: Scope }) {
  const search = route.useSearch()
  const navigate = route.useNavigate()
  const refresh = useRefresh(scope.storeId)
  const parts = partsOf[kind]
  const names: Field[] = [...parts, 'context', 'tuples', 'at']
  if (kind === 'what') names.push('where')
  const asked = pick(search, names)
  const key = JSON.stringify(asked)
  const [fields, set] = useFollowing(key, asked)
  const [faults, setFaults] = useFollowing(key, faultsOf(asked, parts.filter((part) => asked[part])))
  const hasMore = !!(asked.context ?? asked.tuples ?? asked.at)
  const [more, setMore] = useFollowing(String(hasMore), hasMore)
  const draft = { fields, faults, set }
  const submit = () => {
    const given = pick(fields, names)
    const found = faultsOf(given, parts)
    setFaults(found)
    if (found.context ?? found.tuples ?? found.at) setMore(true)
    if (!isEmpty(found)) return
    if (JSON.stringify(given) === key) void refresh()
    else void navigate({ search: optional({ tab: kind, model: search.model, view: search.view, ...given }) })
  }
  const enterContext = () => {
    setMore(true)
    setTimeout(() => document.getElementById('store-context')?.focus()) // it stands there only after this
  }
  const question = isEmpty(faultsOf(asked, parts)) ? questionOf(asked) : undefined
  return (
    <Stack>
      <Form card onSubmit={submit}>
        <div className="stores-form">
          {parts.map((part) => <PartInput key={part} part={part} scope={scope} draft={draft} />)}
          <Button type="submit">{t[kind].run}</Button>
        </div>
        {kind === 'what' && (
          <NameInput mt="xs" maw={560} label={texts.lookup.where} description={texts.lookup.whereHint} value={fields.where ?? ''} error={faults.where} onChange={(where) => set({ ...fields, where })} />
        )}
        <Button variant="subtle" size="compact-sm" mt="xs" leftSection={<Icon name={more ? 'down' : 'right'} size={14} />} onClick={() => setMore(!more)} aria-expanded={more}>{t.more}</Button>
        {more && (
          <SimpleGrid cols={{ base: 1, md: 2 }} mt="xs">
            <LinesInput id="store-context" field="context" draft={draft} label={t.context} description={t.contextHint} />
            <LinesInput field="tuples" draft={draft} label={t.tuples} description={t.tuplesHint} placeholder={t.tupleForm} />
            <MomentInput label={texts.workbench.check.at} description={texts.workbench.check.atHint} value={fields.at ?? ''} error={faults.at} onChange={(at) => set({ ...fields, at })} />
          </SimpleGrid>
        )}
      </Form>
      {!question && <Empty kind="nothing" title={t[kind].empty}><Coded>{t[kind].hint}</Coded></Empty>}
      {question && (kind === 'check'
        ? <Checked key={key + scope.modelId} scope={scope} question={question} />
        : <Listed key={key + scope.modelId} kind={kind} scope={scope} question={question} onContext={enterContext} />)}
    </Stack>
  )
}
