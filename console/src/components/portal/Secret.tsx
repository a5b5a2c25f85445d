import { useState } from 'react'
import { Alert, Button, Code, CopyButton, Stack, Text } from '@mantine/core'
import { useBlocker } from '@tanstack/react-router'
import { texts } from '../../lib/texts'
import { announce } from '../Announcer'
import { Confirm } from '../Confirm'

const t = texts.common

/** Secret shows what is shown once, and lets one copy it. Until it is copied, or the user says that it is noted, leaving the page asks first. */
export function Secret({ title, value, noted = false }: { title: string; value: string; noted?: boolean }) {
  const [taken, setTaken] = useState<string>()
  const atRisk = !noted && taken !== value
  const blocker = useBlocker({ shouldBlockFn: () => atRisk, enableBeforeUnload: atRisk, withResolver: true })
  const take = (copy: () => void) => {
    copy()
    setTaken(value)
    announce(t.copied)
  }
  return (
    <Alert color="green" variant="light" title={title} role="status">
      <Stack gap="xs" align="flex-start">
        <Text size="sm">{t.secretOnce}</Text>
        <Code block w="100%" style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }} data-secret onCopy={() => setTaken(value)}>{value}</Code>
        <CopyButton value={value}>{({ copied, copy }) => <Button size="xs" variant="default" onClick={() => take(copy)}>{copied ? t.copied : t.copy}</Button>}</CopyButton>
      </Stack>
      {blocker.status === 'blocked' && (
        <Confirm opened stored={false} title={t.leavingSecret.title} action={t.leaving.leave} onConfirm={() => Promise.resolve(blocker.proceed())} onClose={blocker.reset}>
          <Text size="sm">{t.leavingSecret.about}</Text>
        </Confirm>
      )}
    </Alert>
  )
}
