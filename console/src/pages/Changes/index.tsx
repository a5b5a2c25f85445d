import { getRouteApi } from '@tanstack/react-router'
import { shapesOf, useOutline } from '../../api/schema'
import { Page } from '../../components/Page'
import { Views } from '../../components/Views'
import { texts } from '../../lib/texts'
import { Between } from './Between'
import { List } from './List'
import type { Asked } from './query'

const route = getRouteApi('/shell/workbench/changes')
const t = texts.changes

/** Changes lists the retained revisions, undoes them, and compares access between two. */
export function Changes() {
  const { view, ...asked } = route.useSearch()
  const navigate = route.useNavigate()
  const shapes = shapesOf(useOutline(!!asked.filter).data)
  const ask = (a: Asked) => void navigate({ search: { ...a, view } })
  const show = (v: 'list' | 'access') => void navigate({ search: { from: asked.from, to: asked.to, view: v === 'access' ? v : undefined } })
  return (
    <Page title={texts.workbench.pages.changes} about={t.about} fill={!view} actions={<Views of={['list', 'access']} labels={t.views} value={view ?? 'list'} onChange={show} />}>
      {view ? <Between asked={asked} onAsk={ask} /> : <List shapes={shapes} asked={asked} onAsk={ask} />}
    </Page>
  )
}
