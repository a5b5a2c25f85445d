import { Alert, Button, Code, Group, Text } from '@mantine/core'
import { isApiError, isDeclined, isIncomplete, writtenBefore } from '../api/errors'
import { messageOf } from '../api/messages'
import { list } from '../lib/format'
import { sentence } from '../lib/sentence'
import { texts } from '../lib/texts'
import { Coded } from './Coded'
import { Empty, NotAllowed } from './Empty'
import { Details } from './Reworded'
import { useDecoder } from './useDecoder'

/** Failure shows an error inline, with a way to try again. Details have the server's own words, and what, which names the action. */
export function Failure({ error, what, retry }: { error: unknown; what: string; retry?: () => unknown }) {
  const t = texts.common
  const decode = useDecoder()
  const raw = error instanceof Error ? error.message : String(error)
  const text = messageOf(error)
  const declined = isDeclined(error)
  const requestId = !declined && isApiError(error) && error.requestId // only a malfunction needs it
  const [color, title] = isIncomplete(error) ? ['yellow', t.errors.incomplete] : ['red', declined ? t.declined : t.failed]
  return (
    <Alert color={color} role="alert" title={title} variant="light" className="app-no-shrink">
      <Text size="sm" style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>{t.errors.written(writtenBefore(error))}<Coded>{decode(text)}</Coded></Text>
      {text !== sentence(raw) && <Details>{`${what}: ${raw}`}</Details>}
      {(retry || requestId) && (
        <Group mt="xs" gap="md">
          {retry && <Button size="xs" variant="default" onClick={() => void retry()}>{t.tryAgain}</Button>}
          {requestId && <Text size="xs">{t.requestId('')}<Code>{requestId}</Code></Text>}
        </Group>
      )}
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
