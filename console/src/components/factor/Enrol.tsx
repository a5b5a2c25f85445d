import { useState } from 'react'
import { Alert, Button, Code, Group, Image, Stack, Text, TextInput } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { post } from '../../api/client'
import type { AddMyFactorResponseJson, BeginMyFactorResponseJson } from '../../api/gen/pemba/portal/v1/factors_pb'
import { path } from '../../api/portal/lists'
import { hasPasskeys, makePasskey } from '../../lib/passkey'
import { texts } from '../../lib/texts'
import { DialogButtons } from '../DialogButtons'
import { Form } from '../Form'

const t = texts.factor

type Props = {
  /** Before one is signed in the ticket of the sign-in proves who one is, and then the password. */
  ticket?: string
  password?: string
  onMade: (m: AddMyFactorResponseJson) => void
}

/** Enrol sets up a passkey or one-time codes. */
export function Enrol({ ticket = '', password = '', onMade }: Props) {
  const [begun, setBegun] = useState<BeginMyFactorResponseJson>()
  const [code, setCode] = useState('')
  const begin = (kind: 'code' | 'passkey') => post<BeginMyFactorResponseJson>(path('me', 'factors', 'begin'), { kind, ticket, password })
  const add = useMutation({ mutationFn: (proof: { code?: string; passkey?: string; name?: string }) => post<AddMyFactorResponseJson>(path('me', 'factors'), { ticket, ...proof }), onSuccess: onMade })
  const codes = useMutation({ mutationFn: () => begin('code'), onSuccess: setBegun })
  const passkey = useMutation({ mutationFn: async () => add.mutateAsync({ passkey: await makePasskey((await begin('passkey')).options ?? ''), name: navigator.platform }) })
  const failed = add.error ?? passkey.error ?? codes.error
  const alert = failed && <Alert color="red" role="alert">{failed.message}</Alert>
  if (!begun) {
    return (
      <Stack>
        {alert}
        <Group>
          {hasPasskeys() && <Button loading={passkey.isPending} onClick={() => passkey.mutate()}>{t.addPasskey}</Button>}
          <Button variant="default" loading={codes.isPending} onClick={() => codes.mutate()}>{t.addCodes}</Button>
        </Group>
      </Stack>
    )
  }
  return (
    <Form onSubmit={() => add.mutate({ code })}>
      <Stack>
        <Text size="sm">{t.scan}</Text>
        <Image src={`data:image/png;base64,${begun.picture ?? ''}`} alt={t.picture} w={200} />
        <Text size="sm">{t.byHand} <Code className="app-wrap" data-secret>{begun.secret}</Code></Text>
        <TextInput label={t.code} description={t.proveHint} autoComplete="one-time-code" inputMode="numeric" required value={code} onChange={(e) => setCode(e.currentTarget.value)} data-autofocus />
        {alert}
        <DialogButtons><Button type="submit" loading={add.isPending}>{t.check}</Button></DialogButtons>
      </Stack>
    </Form>
  )
}
