import { lazy, Suspense, useEffect, useRef, useState, type KeyboardEvent } from 'react'
import { Alert, Anchor, Button, PasswordInput, Stack, Text, TextInput } from '@mantine/core'
import { post } from '../api/client'
import { isApiError } from '../api/errors'
import type { BeginSignInResponseJson, SecondFactorJson, SignInResponseJson } from '../api/gen/pemba/portal/v1/session_pb'
import { span } from '../lib/format'
import { rememberAttempt } from '../lib/signInAttempt'
import { texts } from '../lib/texts'
import { ForgotPassword } from './ForgotPassword'

// It brings the dialogs along, which a first visit should not have to load.
const SecondStep = lazy(() => import('./factor/SecondStep').then((m) => ({ default: m.SecondStep })))

type Props = {
  onDone: () => unknown
  email?: string
  /** singleSignOn starts at the email step although the address is known. */
  singleSignOn?: boolean
  withKey?: boolean
  /** offerKey shows the way in for operators. A key cannot enter a service or resume a user's work. */
  offerKey?: boolean
  /** keyOnly is for a server without the portal, which has no user accounts. */
  keyOnly?: boolean
  /** returnTo is where an outside identity provider brings people back to. */
  returnTo?: string
}

const t = texts.common.session

/** The step 'both' bypasses the provider. Everybody is offered it, so it reveals no administrator. */
type Step = 'email' | 'password' | 'both'

const maxReturnTo = 1000 // the server's limit

/** here is the current page, with its filters if the server accepts them. */
function here() {
  const { pathname, search } = window.location
  const full = pathname + search.replaceAll('\\', '%5C')
  return full.length <= maxReturnTo ? full : pathname
}

/** SignInForm asks for the e-mail address, and then for what that address signs in with. */
export function SignInForm({ onDone, email: first = '', singleSignOn = false, withKey = false, offerKey = withKey, keyOnly = false, returnTo }: Props) {
  const [key, setKey] = useState(withKey || keyOnly)
  const [email, setEmail] = useState(first)
  const [step, setStep] = useState<Step>(first && !singleSignOn ? 'password' : 'email')
  const [secret, setSecret] = useState('')
  const [caps, setCaps] = useState(false)
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState('')
  const [second, setSecond] = useState<SecondFactorJson>()
  const emailInput = useRef<HTMLInputElement>(null)
  const passwordInput = useRef<HTMLInputElement>(null)
  useEffect(() => {
    if (step === 'email' || busy) return
    const next = emailInput.current?.value ? passwordInput : emailInput
    next.current?.focus()
  }, [step, key, busy])
  const watchCaps = (e: KeyboardEvent) => setCaps(e.getModifierState('CapsLock'))
  const submit = async () => {
    setBusy(true)
    setError('')
    try {
      if (key) await post<SignInResponseJson>('/portal/v1/session/key', { key: secret })
      else if (step === 'email') {
        const sameUser = email.toLowerCase() === first.toLowerCase() // another must not arrive on this user's page
        const attempt = { email, returnTo: returnTo ?? (sameUser ? here() : '/console/') }
        const begin = await post<BeginSignInResponseJson>('/portal/v1/session/begin', attempt)
        if (begin.redirect) {
          rememberAttempt(attempt)
          window.location.assign(begin.redirect)
        } else {
          setStep('password')
        }
        return
      } else {
        const answer = await post<SignInResponseJson>('/portal/v1/session', { email, password: secret })
        if (answer.secondFactor) {
          setSecond(answer.secondFactor)
          return
        }
      }
      await onDone()
    } catch (e) {
      if (isApiError(e, 'UNIMPLEMENTED')) { // a server without the portal
        change(true)
        setError(t.noPortal)
        return
      }
      setError(isApiError(e, 'RESOURCE_EXHAUSTED') && e.retryAfter ? t.wait(span(e.retryAfter)) : e instanceof Error ? e.message : String(e))
      setSecret('')
    } finally {
      setBusy(false)
    }
  }
  const change = (toKey: boolean) => {
    setKey(toKey)
    setSecret('')
    setError('')
  }
  const go = (to: Step) => {
    setStep(to)
    setSecret('')
    setError('')
  }
  if (second) return <Suspense><SecondStep of={second} onDone={onDone} /></Suspense>
  return (
    <form onSubmit={(e) => { e.preventDefault(); void submit() }}>
      <Stack>
        {!key && (
          <TextInput ref={emailInput} label={t.email} type="email" name="email" autoComplete="username" required value={email} readOnly={step === 'password'} onChange={(e) => setEmail(e.currentTarget.value)} {...(step === 'email' ? { 'data-autofocus': true } : {})} />
        )}
        {!key && step !== 'email' && (
          <PasswordInput label={t.password} name="password" autoComplete="current-password" required value={secret} onChange={(e) => setSecret(e.currentTarget.value)} onKeyUp={watchCaps} description={caps ? t.caps : undefined} data-autofocus ref={passwordInput} />
        )}
        {key && <PasswordInput label={t.key} name="key" autoComplete="off" required value={secret} onChange={(e) => setSecret(e.currentTarget.value)} onKeyUp={watchCaps} description={caps ? t.caps : undefined} data-autofocus />}
        {!key && step === 'both' && <Text size="sm" c="dimmed">{t.passwordHint}</Text>}
        {error && <Alert color="red" role="alert">{error}</Alert>}
        <Button type="submit" loading={busy} fullWidth>{!key && step === 'email' ? t.next : t.signIn}</Button>
        <Stack gap={4} align="center">
          {!key && step !== 'email' && <ForgotPassword email={email} onError={setError} />}
          {!key && step === 'password' && <Anchor component="button" type="button" size="sm" mih={24} onClick={() => go('email')}>{t.other}</Anchor>}
          {!key && step !== 'password' && (
            <Anchor component="button" type="button" size="sm" mih={24} onClick={() => go(step === 'email' ? 'both' : 'email')}>
              {step === 'email' ? t.usePassword : t.useProvider}
            </Anchor>
          )}
          {key && !keyOnly && <Anchor component="button" type="button" size="sm" mih={24} onClick={() => change(false)}>{t.withPassword}</Anchor>}
          {!key && offerKey && <Anchor component="button" type="button" size="xs" c="dimmed" mih={24} mt="sm" onClick={() => change(true)}>{t.withKey}</Anchor>}
        </Stack>
      </Stack>
    </form>
  )
}
