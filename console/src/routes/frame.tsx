import { createRootRoute, createRoute, lazyRouteComponent } from '@tanstack/react-router'

export const root = createRootRoute()

/** shell is around every page that needs to know who uses it. A person who signs in does not wait for it. */
export const shell = createRoute({ getParentRoute: () => root, id: 'shell', component: lazyRouteComponent(() => import('../shell/Shell'), 'Shell') })
