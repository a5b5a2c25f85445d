import { useState } from 'react'
import { Anchor, Text } from '@mantine/core'
import { post } from '../api/client'
import { sentence } from '../lib/sentence'
import { texts } from '../lib/texts'

const t = texts.common.session

/** ForgotPassword requests a link to set a password. Its answer is the same for every address. */
export function ForgotPassword({ email, onError }: { email: string; onError: (message: string) => void }) {
  const [requested, setRequested] = useState<string>()
  const request = async () => {
    onError('')
    try {
      await post('/portal/v1/links/request', { email })
      setRequested(email)
    } catch (e) {
      onError(sentence(e instanceof Error ? e.message : String(e)))
    }
  }
  return (
    <>
      <Anchor component="button" type="button" size="sm" mih={24} onClick={() => void request()}>
        {t.forgot}
      </Anchor>
      {requested === email && (
        <Text role="status" size="sm" ta="center">
          {t.linkRequested}
        </Text>
      )}
    </>
  )
}
