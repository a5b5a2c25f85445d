import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { oneOf, optional, text, type Search } from '../lib/search'
import { readService } from '../pages/Service/filter'
import { shell } from './frame'

export const portalRoutes = [
  createRoute({
    getParentRoute: () => shell,
    path: '/',
    validateSearch: (s: Search) => optional({ expired: oneOf(s, 'expired', ['sign-in']) }),
    component: lazyRouteComponent(() => import('../pages/Home'), 'Home'),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'services/$sid',
    validateSearch: readService,
    component: lazyRouteComponent(() => import('../pages/Service'), 'Service'),
  }),
  createRoute({
    getParentRoute: () => shell,
    path: 'services/$sid/workspaces/$wid',
    validateSearch: (s: Search) => optional({ tab: oneOf(s, 'tab', ['overview', 'access', 'diagrams', 'activity']), view: oneOf(s, 'view', ['list', 'rights']), at: text(s, 'at') }),
    component: lazyRouteComponent(() => import('../pages/Workspace'), 'Workspace'),
  }),
] as const
