import { createRoute, lazyRouteComponent, type AsyncRouteComponent } from '@tanstack/react-router'
import { atLeast, useMe } from '../api/me'
import { NotAllowed } from '../components/Empty'
import { Page } from '../components/Page'
import { flag, object, oneOf, optional, text, type Search } from '../lib/search'
import { texts } from '../lib/texts'
import { shell } from './frame'

const lookup = (s: Search) => optional({
  resource: object(s, 'resource'), permission: text(s, 'permission'), subject: object(s, 'subject'),
  context: text(s, 'context'), at: text(s, 'at'), vs: object(s, 'vs'), vsAt: text(s, 'vsAt'),
})
const filteredLookup = (s: Search) => ({ ...lookup(s), ...optional({ where: text(s, 'where') }) })

const changes = (s: Search) => ({
  from: text(s, 'from'), to: text(s, 'to'),
  filter: text(s, 'filter'), actor: text(s, 'actor'), kind: oneOf(s, 'kind', ['created', 'replaced', 'deleted', 'schema', 'expired', 'documents']),
  permission: text(s, 'permission'), resource: text(s, 'resource'), subject: text(s, 'subject'), context: text(s, 'context'),
})

const t = texts.workbench
const stores = () => import('../pages/Stores')

/** forReaders shows a page to those who may look at the engine, and tells the others what they lack before they fill in anything. */
function forReaders(title: string, Inner: AsyncRouteComponent<object>): AsyncRouteComponent<object> {
  const Gate = () => (atLeast(useMe().workbench, 'read') ? <Inner /> : <Page title={title}><NotAllowed permission={t.permission} who={t.grantor} /></Page>)
  return Object.assign(Gate, Inner.preload ? { preload: Inner.preload } : {})
}

/** workbenchRoutes are the pages for those who work with the engine itself. */
export const workbenchRoutes = [
  createRoute({ getParentRoute: () => shell, path: 'workbench/schema', component: forReaders(t.pages.schema, lazyRouteComponent(() => import('../pages/Schema'), 'Schema')) }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/check',
    validateSearch: (s: Search) => optional({
      resource: object(s, 'resource'), permission: text(s, 'permission'), subject: object(s, 'subject'),
      context: text(s, 'context'), contextual: text(s, 'contextual'), at: text(s, 'at'), view: oneOf(s, 'view', ['tree', 'graph', 'raw']),
    }),
    component: forReaders(t.pages.check, lazyRouteComponent(() => import('../pages/Check'), 'Check')),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/relationships',
    validateSearch: (s: Search) => optional({ filter: text(s, 'filter'), view: oneOf(s, 'view', ['graph']), around: text(s, 'around') }),
    component: forReaders(t.pages.relationships, lazyRouteComponent(() => import('../pages/Relationships'), 'Relationships')),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/sandbox',
    validateSearch: (s: Search) => optional({ new: flag(s, 'new') }),
    component: forReaders(t.pages.sandbox, lazyRouteComponent(() => import('../pages/Sandbox'), 'Sandbox')),
  }),
  createRoute({ getParentRoute: () => shell, path: 'workbench/who', validateSearch: lookup, component: forReaders(t.pages.who, lazyRouteComponent(() => import('../pages/Who'), 'Who')) }),
  createRoute({ getParentRoute: () => shell, path: 'workbench/what', validateSearch: filteredLookup, component: forReaders(t.pages.what, lazyRouteComponent(() => import('../pages/What'), 'What')) }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/access',
    validateSearch: (s: Search) => optional({
      subject: object(s, 'subject'), resource: object(s, 'resource'), permission: text(s, 'permission'),
      at: text(s, 'at'), context: text(s, 'context'), relations: flag(s, 'relations'),
    }),
    component: forReaders(t.pages.access, lazyRouteComponent(() => import('../pages/AccessReview'), 'AccessReview')),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/changes',
    validateSearch: (s: Search) => optional({ view: oneOf(s, 'view', ['access']), ...changes(s) }),
    component: forReaders(t.pages.changes, lazyRouteComponent(() => import('../pages/Changes'), 'Changes')),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/watch',
    validateSearch: (s: Search) => optional({ filter: text(s, 'filter') }),
    component: forReaders(t.pages.watch, lazyRouteComponent(() => import('../pages/Watch'), 'Watch')),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/stores',
    validateSearch: (s: Search) => optional({ name: text(s, 'name') }),
    component: forReaders(t.pages.stores, lazyRouteComponent(stores, 'Stores')),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'workbench/stores/$id',
    validateSearch: (s: Search) => optional({
      tab: oneOf(s, 'tab', ['model', 'tuples', 'check', 'who', 'what', 'changes']), model: text(s, 'model'), view: oneOf(s, 'view', ['tree', 'graph', 'raw']),
      user: text(s, 'user'), userType: text(s, 'userType'), relation: text(s, 'relation'), object: text(s, 'object'), objectType: text(s, 'objectType'),
      where: text(s, 'where'), tuples: text(s, 'tuples'), at: text(s, 'at'), edit: flag(s, 'edit'), compare: flag(s, 'compare'), ...changes(s),
    }),
    component: forReaders(t.pages.stores, lazyRouteComponent(stores, 'Store')),
  }),
] as const
