import { Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import { useShapes } from '../../api/stores'
import { Views } from '../../components/Views'
import { texts } from '../../lib/texts'
import { Between } from '../Changes/Between'
import { List } from '../Changes/List'
import type { Asked } from '../Changes/query'

const route = getRouteApi('/shell/workbench/stores/$id')

/** Changes is the workbench's page of that name, for the enclosing store. */
export function Changes() {
  const { tab, model, compare, from, to, filter, actor, kind, permission, resource, subject, context } = route.useSearch()
  const navigate = route.useNavigate()
  const asked = { from, to, filter, actor, kind, permission, resource, subject, context }
  const shapes = useShapes({ storeId: route.useParams().id, modelId: model ?? '' })
  const ask = (a: Asked) => void navigate({ search: { tab, model, compare, ...a } })
  const show = (view: 'list' | 'access') => void navigate({ search: { tab, model, from, to, compare: view === 'access' || undefined } })
  return (
    <Stack gap="sm">
      <div><Views of={['list', 'access']} labels={texts.changes.views} value={compare ? 'access' : 'list'} onChange={show} /></div>
      {compare ? <Between asked={asked} onAsk={ask} /> : <List shapes={shapes} asked={asked} onAsk={ask} />}
    </Stack>
  )
}
