import { useEffect, useRef } from 'react'
import { Alert, Button, Group, Paper, Stack, Text, TextInput } from '@mantine/core'
import { useBlocker } from '@tanstack/react-router'
import { CopyButton } from '../../components/CopyButton'
import { useUnsaved } from '../../components/Dialog'
import { DialogButtons } from '../../components/DialogButtons'
import { Who } from '../../components/portal/Who'
import { texts } from '../../lib/texts'
import type { Invitation } from './invite'

const t = texts.invite

type Props = { of: readonly Invitation[]; total: number; running: boolean; onStop: () => void; onRetry: () => void; onClose: () => void }

/** Invitations says what became of each invitation, with the links that have to be sent by hand. */
export function Invitations({ of: all, total, running, onStop, onRetry, onClose }: Props) {
  const links = all.filter((i) => i.link)
  const failed = all.filter((i) => i.failure).length
  const status = useRef<HTMLParagraphElement>(null)
  useEffect(() => status.current?.focus(), [running]) // the button that had the focus is gone
  useUnsaved(running || links.length > 0)
  useBlocker({ shouldBlockFn: () => false, enableBeforeUnload: links.length > 0 }) // within the console, the links move to notices
  return (
    <Stack>
      <Text ref={status} tabIndex={-1} role="status" size="sm" fw={600} style={{ outline: 'none' }}>{t.progress(all.length - failed, total)}</Text>
      {links.length > 0 && <Alert role="note" variant="light" color="yellow" p="sm">{t.byHand}</Alert>}
      <InvitationList of={all} />
      {running ? <DialogButtons><Button variant="default" onClick={onStop}>{texts.common.stop}</Button></DialogButtons> : (
        <DialogButtons>
          {links.length > 1 && <CopyLinks of={links} />}
          {failed > 0 && <Button variant="default" onClick={onRetry}>{t.retry(failed)}</Button>}
          <Button onClick={onClose}>{t.done}</Button>
        </DialogButtons>
      )}
    </Stack>
  )
}

/** InvitationList has a line for each invitation, with its link or its state. */
export function InvitationList({ of: all }: { of: readonly Invitation[] }) {
  return (
    <Paper withBorder component="ul" className="app-rows" aria-label={t.results} tabIndex={0} mah="50dvh" style={{ overflowY: 'auto' }}>
      {all.map((i) => (
        <li key={i.email}>
          <Who member={{ user: i.email, name: i.name, ...(i.name === i.email ? {} : { email: i.email }) }} strong />
          {i.link && (
            <Group gap="xs" wrap="nowrap">
              <TextInput size="xs" w={150} readOnly aria-label={t.linkOf(i.name)} value={i.link} onFocus={(e) => e.currentTarget.select()} />
              <CopyButton value={i.link} size="xs" w={88}>{t.copy}</CopyButton>
            </Group>
          )}
          {!i.link && i.state && <Text size="sm" c="dimmed">{t.states[i.state]}</Text>}
          {i.failure && <Text size="sm" w="100%" c="var(--mantine-color-error)">{i.failure}</Text>}
        </li>
      ))}
    </Paper>
  )
}

/** CopyLinks copies the addresses and links as two columns. */
export function CopyLinks({ of: links }: { of: readonly Invitation[] }) {
  return <CopyButton size="sm" mr="auto" value={links.map((i) => `${i.email}\t${i.link}`).join('\n')}>{t.copyAll}</CopyButton>
}
