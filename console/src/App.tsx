import { MantineProvider } from '@mantine/core'
import { useHotkeys } from '@mantine/hooks'
import { QueryClientProvider, type QueryClient } from '@tanstack/react-query'
import { RouterProvider } from '@tanstack/react-router'
import { hasEnded } from './api/session'
import { Announcer } from './components/Announcer'
import { Toasts } from './components/toast'
import { nonce } from './lib/nonce'
import type { AppRouter } from './routes'
import { askForPalette } from './shell/paletteKey'
import { cssVariablesResolver, theme } from './theme'

/** openPalette leaves the keys to the sign-in form while there is no session. */
function openPalette(): void {
  if (!hasEnded()) askForPalette()
}

/** App is everything that stands around the pages. */
export function App({ client, router }: { client: QueryClient; router: AppRouter }) {
  useHotkeys([['mod+K', openPalette]], [], true) // also where people type, and before there is a page
  return (
    <MantineProvider theme={theme} cssVariablesResolver={cssVariablesResolver} defaultColorScheme="auto" getStyleNonce={nonce}>
      <QueryClientProvider client={client}>
        <RouterProvider router={router} />
      </QueryClientProvider>
      <Toasts />
      <Announcer />
    </MantineProvider>
  )
}
