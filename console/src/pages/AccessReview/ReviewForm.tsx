import { Button, Checkbox, Grid, TextInput } from '@mantine/core'
import type { AccessQuery } from '../../api/accessList'
import { Form } from '../../components/Form'
import { MomentInput } from '../../components/MomentInput'
import { ObjectInput } from '../../components/ObjectInput'
import { faultsOf } from '../../lib/faults'
import { parseMoment } from '../../lib/moment'
import { parseContext } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { useFollowing } from '../../lib/useFollowing'

const t = texts.accessReview
const c = texts.workbench.check
type Field = Exclude<keyof AccessQuery, 'relations'>

/** faultsOfReview leaves names to the server, which knows the schema of the selected time. */
export const faultsOfReview = (query: AccessQuery) => faultsOf<Field>({ at: parseMoment, context: parseContext }, query)

/** typeOrObject drops the colon with which ObjectInput offers a type. */
const typeOrObject = (text = '') => text.trim().replace(/:$/, '')

export function ReviewForm({ initial, onSubmit }: { initial: AccessQuery; onSubmit: (query: AccessQuery) => void }) {
  const key = JSON.stringify(initial)
  const [query, setQuery] = useFollowing(key, initial)
  const [faults, setFaults] = useFollowing(key, faultsOfReview(initial))
  const [more, setMore] = useFollowing(key, !!(initial.at || initial.permission || initial.context || initial.relations))
  const set = (change: AccessQuery) => setQuery((old) => ({ ...old, ...change }))
  const field = (name: Field) => ({ label: c[name], value: query[name] ?? '', error: faults[name] })
  const toggle = () => {
    setQuery({ subject: query.subject, resource: query.resource })
    setMore(!more)
  }
  const submit = () => {
    const entered = { ...query, subject: typeOrObject(query.subject), resource: typeOrObject(query.resource) }
    const found = faultsOfReview(entered)
    if (!entered.subject && !entered.resource) found.subject = t.choose
    setFaults(found)
    if (Object.keys(found).length === 0) onSubmit(Object.fromEntries(Object.entries(entered).filter(([, value]) => value)))
  }
  return (
    <Form card onSubmit={submit}>
      <Grid align="flex-start">
        {(['subject', 'resource'] as const).map((name) => (
          <Grid.Col key={name} span={{ base: 12, sm: 4.5 }}>
            <ObjectInput kind={name} placeholder={t.scope} {...field(name)} onChange={(value) => set({ [name]: value })} />
          </Grid.Col>
        ))}
        <Grid.Col span={{ base: 12, sm: 3 }} className="app-beside-label">
          <Button type="submit" fullWidth>
            {t.run}
          </Button>
        </Grid.Col>
      </Grid>
      <Button variant="subtle" size="compact-sm" mt="xs" aria-expanded={more} onClick={toggle}>
        {more ? t.less : t.more}
      </Button>
      {more && (
        <Grid mt={4} align="flex-start">
          <Grid.Col span={{ base: 12, sm: 4.5 }}>
            <MomentInput {...field('at')} onChange={(at) => set({ at })} />
          </Grid.Col>
          <Grid.Col span={{ base: 12, sm: 4.5 }}>
            <TextInput {...field('context')} onChange={(e) => set({ context: e.currentTarget.value })} />
          </Grid.Col>
          <Grid.Col span={{ base: 12, sm: 3 }}>
            <TextInput
              {...field('permission')}
              placeholder="model#edit"
              onChange={(e) => set({ permission: e.currentTarget.value.trim() })}
            />
          </Grid.Col>
          <Grid.Col span={12}>
            <Checkbox
              label={t.relations}
              disabled={!!query.permission}
              checked={!!query.relations}
              onChange={(e) => set({ relations: e.currentTarget.checked || undefined })}
            />
          </Grid.Col>
        </Grid>
      )}
    </Form>
  )
}
