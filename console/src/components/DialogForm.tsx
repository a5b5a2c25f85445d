import type { ReactNode } from 'react'
import { Box, Button, Group, Stack } from '@mantine/core'
import { useMe } from '../api/me'
import { texts } from '../lib/texts'
import { useUnsaved } from './Dialog'
import { DialogButtons } from './DialogButtons'
import { Form } from './Form'
import { WriteButton } from './WriteButton'

type Props = {
  onSubmit: () => unknown
  onCancel: () => void
  /** cancel is what its button says, if it is not "Cancel". */
  cancel?: string
  action: string
  /** danger is whether it takes away: the focus starts on Cancel then. */
  danger?: boolean
  /** cautious starts the focus on Cancel too, unless a field takes it. */
  cautious?: boolean
  /** stored is false where nothing is changed on the server, which can always be done. */
  stored?: boolean
  /** dirty is whether something was entered that would be lost. */
  dirty: boolean
  busy: boolean
  /** ready is whether it can be sent as it is. */
  ready?: boolean
  /** aside stands opposite the buttons. */
  aside?: ReactNode
  /** summary stays in view above the buttons. */
  summary?: ReactNode
  children: ReactNode
}

/** DialogForm is what a dialog asks for, with its buttons: what changes something waits while nothing can be changed. */
export function DialogForm({ onSubmit, onCancel, cancel = texts.common.cancel, action, danger = false, cautious = danger, stored = true, dirty, busy, ready = true, aside, summary, children }: Props) {
  const { readOnly } = useMe()
  useUnsaved(dirty)
  const Act = stored ? WriteButton : Button
  return (
    <Form onSubmit={() => { if (ready && !busy && !(stored && readOnly)) onSubmit() }}>
      <Stack>
        {children}
        <DialogButtons>
          {summary && <Box w="100%">{summary}</Box>}
          {aside && <Box mr="auto">{aside}</Box>}
          <Group>
            <Button variant="default" onClick={onCancel} {...(cautious ? { 'data-autofocus': true } : {})}>{cancel}</Button>
            <Act type="submit" loading={busy} disabled={!ready} {...(danger ? { color: 'red' } : {})}>{action}</Act>
          </Group>
        </DialogButtons>
      </Stack>
    </Form>
  )
}
