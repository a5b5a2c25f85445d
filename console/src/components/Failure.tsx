import { Alert, Button, Code, Group, Text } from '@mantine/core'
import { isApiError, isDeclined } from '../api/errors'
import { list } from '../lib/format'
import { sentence } from '../lib/sentence'
import { texts } from '../lib/texts'
import { Coded } from './Coded'
import { Empty, NotAllowed } from './Empty'

/** Failure shows an error inline, with a way to try again. Only a malfunction needs the request ID. what is any label, so it stays out of the title. */
export function Failure({ error, what, retry }: { error: unknown; what: string; retry?: () => unknown }) {
  const t = texts.common
  const e = isApiError(error) ? error : undefined
  const raw = error instanceof Error ? error.message : String(error)
  const text = sentence(raw)
  const declined = isDeclined(error)
  return (
    <Alert color="red" role="alert" title={declined ? t.declined : t.failed} variant="light">
      <Text size="sm" style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}><Coded>{text}</Coded></Text>
      {raw.startsWith('rpc error') && <details><summary>{t.details}</summary><Code block>{raw}</Code></details>}
      <Group mt="xs" gap="md">
        {retry && <Button size="xs" variant="default" onClick={() => void retry()}>{t.tryAgain}</Button>}
        <Text size="xs">{t.failedIn(what)}</Text>
        {!declined && e?.requestId && <Text size="xs">{t.requestId('')}<Code>{e.requestId}</Code></Text>}
      </Group>
    </Alert>
  )
}

/** subscriptionRule is the portal's rule that denies everything in an ended subscription. */
const subscriptionRule = '19'

/**
 * Refused shows a refusal for want of a permission as such, what is not there as that,
 * and all else as a failure. What the server says of the permission and of who gives
 * it counts before permission and who.
 */
export function Refused({ error, what, permission, who, retry }: { error: unknown; what: string; permission: string; who?: string; retry?: () => unknown }) {
  if (isApiError(error, 'PERMISSION_DENIED')) {
    if (error.metadata['rule'] === subscriptionRule) return <Empty kind="notAllowed" title={texts.common.ended}>{texts.common.endedHint}</Empty>
    const grantors = error.metadata['grantors'] ? list(error.metadata['grantors'].split('; ')) : who
    if (error.metadata['permission'] === 'access_portal') return <Empty kind="notAllowed" title={texts.common.noService}>{grantors && texts.common.whoGrants(grantors)}</Empty>
    return <NotAllowed permission={error.metadata['permission'] ?? permission} {...(grantors ? { who: grantors } : {})} />
  }
  if (isApiError(error, 'NOT_FOUND')) return <Empty kind="nothing" title={texts.common.gone}>{texts.common.goneHint}</Empty>
  return <Failure error={error} what={what} {...(retry ? { retry } : {})} />
}
