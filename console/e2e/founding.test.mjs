import assert from 'node:assert/strict'
import { audit, go, judged, oneTimeCode, open, serve, signIn, until } from './harness.mjs'

const ada = { email: 'ada@acme.example', password: 'korrekt Pferd 77 Heftklammer' }

/** provided makes a server an identity provider that knows ada and lets people in to another server. It returns what that is registered as. */
async function provided(server, callback) {
  const first = await fetch(server.base + '/portal/v1/first-run', {
    method: 'POST', headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ ...ada, code: await oneTimeCode(server), companyName: 'Acme login', givenName: 'Ada', purchases: [{ service: 'SERVICE_MODELER', licences: 1 }] }),
  })
  assert.equal(first.status, 200, await first.text())
  const session = first.headers.getSetCookie()[0].match(/^__Host-session=([^;]+)/)[1]
  const { client, secret } = await server.api('/portal/v1/clients', { service: 'SERVICE_MODELER', name: 'Pemba', redirectUrls: [callback] }, { Authorization: 'Bearer ' + session })
  return { issuer: (await server.api('/oidc/.well-known/openid-configuration')).issuer, id: client.id, secret, session }
}

/** provider: the first company is made by its own identity provider, here another Pemba, once that has confirmed who its first person is. */
export const provider = async () => {
  const [server, other] = await Promise.all([serve(['--portal']), serve(['--portal'])])
  const browser = await open(server.base, other.base)
  browser.expect(/401 .*\/portal\/v1\/me\)/)
  try {
    await judged(browser, async () => {
      const page = await browser.window()
      await go(page, '/first-run?failed=__proto__', 'Welcome to Pemba')
      assert.equal(await page.getByRole('alert').count(), 0, 'an address that somebody made up says that something failed')
      await page.getByLabel('With our identity provider').check()
      const callback = await page.getByText('/portal/v1/oidc/callback').textContent()
      const registered = await provided(other, callback)
      await page.getByLabel('Code').fill(await oneTimeCode(server))
      await page.getByLabel('Company name').fill('Acme')
      await page.getByLabel('Given name').fill('Ada')
      await page.getByRole('textbox', { name: 'Email', exact: true }).fill(ada.email)
      await page.getByText('as will everyone with an address at acme.example', { exact: false }).waitFor()
      await page.getByRole('textbox', { name: 'Name', exact: true }).fill('Acme login')
      await page.getByLabel('Issuer').fill(registered.issuer + '/wrong')
      await page.getByLabel('Client ID').fill(registered.id)
      await page.getByLabel('Client secret').first().fill('wrong')
      browser.expect(/400 .*\/first-run\/begin\)/)
      await page.getByRole('button', { name: 'Continue to the provider' }).click()
      await page.getByText('failed for the identity provider', { exact: false }).waitFor()
      await audit(page, 'first-run-provider')

      await page.getByLabel('Issuer').fill(registered.issuer)
      await page.getByRole('button', { name: 'Continue to the provider' }).click()
      await page.waitForURL(other.base + '/console/sign-in**')
      await signIn(page, ada)
      await page.waitForURL(server.base + '/console/first-run?failed=proof')
      await page.getByRole('alert').getByText('Check the client ID and the client secret', { exact: false }).waitFor()
      await audit(page, 'first-run-failed')
      assert.equal(await page.getByLabel('Company name').inputValue(), 'Acme', 'what was entered is lost')
      assert.equal(await page.getByLabel('Client secret').first().inputValue(), '', 'a secret was kept')

      await page.getByLabel('Code').fill(await oneTimeCode(server))
      await page.getByLabel('Client secret').first().fill(registered.secret)
      await page.getByRole('button', { name: 'Continue to the provider' }).click()
      await page.getByRole('heading', { level: 1, name: 'Home' }).waitFor()
      assert.ok(page.url().startsWith(server.base), page.url())
      await page.getByText('Getting started').waitFor()
      await go(page, '/settings?tab=authenticators')
      await page.getByRole('row', { name: /Acme login.*acme\.example/ }).waitFor()
    })
  } finally {
    await browser.close()
    await Promise.all([server.stop(), other.stop()])
  }
}

/** recovery: after single sign-on has failed, an administrator signs in with a password and reads why. */
export const recovery = async () => {
  const [server, other] = await Promise.all([serve(['--portal']), serve(['--portal'])])
  const browser = await open(server.base, other.base)
  browser.expect(/40[01] /)
  try {
    await judged(browser, async () => {
      const callback = server.base + '/portal/v1/oidc/callback'
      const [own, registered] = await Promise.all([provided(server, callback), provided(other, callback)])
      const settings = { name: 'Acme login', issuer: registered.issuer, clientId: registered.id, domains: ['acme.example'], enabled: true }
      const save = (more) => server.api('/portal/v1/authenticators', { ...settings, ...more }, { Authorization: 'Bearer ' + own.session })
      const { authenticator } = await save({ clientSecret: registered.secret, addressTrust: 'ADDRESS_TRUST_ALL' })
      const page = await browser.window()
      await page.setViewportSize({ width: 1360, height: 900 })
      const press = (name) => page.getByRole('button', { name, exact: true }).click()
      const viaProvider = async () => {
        await press('Next')
        await page.waitForURL(other.base + '/console/sign-in**')
        await signIn(page, ada)
      }
      await go(page, '/audit', 'Sign in')
      await page.getByLabel('Email').fill(ada.email)
      await viaProvider()
      await page.getByRole('heading', { level: 1, name: 'Audit log' }).waitFor()

      await page.context().clearCookies()
      await save({ id: authenticator.id, clientSecret: 'expired' })
      await page.getByRole('dialog', { name: 'Your session has ended' }).waitFor()
      assert.equal(await page.getByLabel('Password').count(), 0, 'a user of single sign-on is asked for a password')
      await audit(page, 'sso-ended')
      await viaProvider()
      await page.getByRole('alert').getByText('Sign-in failed').waitFor()
      await audit(page, 'sso-failed')
      await press('Sign in with a password')
      await page.keyboard.type(ada.password) // the address was kept
      await press('Forgot your password?')
      await page.getByRole('alert').getByText('cannot send email').waitFor()
      await audit(page, 'sso-password')
      const log = () => server.api('/portal/v1/audit', undefined, { Authorization: 'Bearer ' + own.session })
      await until(async () => (await log()).records.some((r) => r.result === 'refused'), () => 'the failure is not recorded')
      await press('Sign in')
      await page.getByRole('row', { name: /as Ada.*invalid_client.*save a new secret/ }).waitFor()
      await audit(page, 'sso-audit')

      await go(page, '/settings?tab=authenticators')
      await page.getByRole('row', { name: /Acme login/ }).getByRole('button').last().click()
      await page.getByRole('menuitem', { name: 'Edit' }).click()
      await page.getByLabel('Issuer').fill(own.issuer)
      await page.getByLabel('Client secret').first().fill(own.secret)
      await page.getByText('Deactivated users keep their link').waitFor()
      await audit(page, 'sso-issuer')
      await press('Save')
      await page.getByText('1 user will be linked again').first().waitFor()
    })
  } finally {
    await browser.close()
    await Promise.all([server.stop(), other.stop()])
  }
}
