import { Alert, Stack, Text } from '@mantine/core'
import { useLocation } from '@tanstack/react-router'
import { useMe } from '../api/me'
import { useSuspensions } from '../api/suspensions'
import { Coded } from '../components/Coded'
import { Reworded } from '../components/Reworded'
import { texts } from '../lib/texts'

const t = texts.common
const most = 3

const sentence = (text = '') => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`

/** SuspensionBanner stands above every page while permissions or stores are suspended. */
export function SuspensionBanner() {
  const page = useLocation({ select: (l) => l.pathname })
  const { data } = useSuspensions(useMe(), page)
  const all = data?.suspensions ?? []
  if (all.length === 0) return null
  const further = Math.max(0, all.length - most) + (data?.omitted ?? 0)
  return (
    <Alert color="red" role="status" title={t.suspended} variant="light" className="app-banner">
      <Stack gap="xs">
        {all.slice(0, most).map((s) => (
          <Reworded key={s.description}>{`${sentence(s.description)} ${sentence(s.remedy)}`}</Reworded>
        ))}
        {further > 0 && <Text size="sm"><Coded>{t.furtherSuspended(further)}</Coded></Text>}
      </Stack>
    </Alert>
  )
}
