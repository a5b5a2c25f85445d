import { Alert } from '@mantine/core'
import { texts } from '../lib/texts'

const t = texts.signIn.plainHttp

/** dropsCookie tells whether the browser refuses a Secure cookie from this origin. */
export const dropsCookie = (): boolean => window.location.protocol === 'http:' && !window.isSecureContext

/** PlainHttp explains why a sign-in will fail. It disables nothing, because a proxy may rewrite the cookie. */
export function PlainHttp() {
  if (!dropsCookie()) return null
  return (
    <Alert color="yellow" variant="light" title={t.title} mb="lg">
      {t.about}
    </Alert>
  )
}
