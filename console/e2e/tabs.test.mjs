// Several tabs of one browser: they share a sign-in, and a sign-out.
import assert from 'node:assert/strict'
import { caller } from './demo.mjs'
import { audit, go, judged, oneTimeCode, open, serve, signIn } from './harness.mjs'
import { ended, heading, press } from './sso/actions.mjs'
import { startService } from './sso/service.mjs'

const ada = { email: 'ada@acme.example', password: 'correct horse 77 staple' }
const key = 'a-key-of-an-administrator'
const desktop = { width: 1360 }

/** A headless browser never hides a tab, so the event is sent by hand. */
const showAgain = (page) => page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')))
const showsForm = (page) => page.getByRole('button', { name: 'Next' }).waitFor()

async function setUp(server, service) {
  await server.api('/portal/v1/first-run', {
    ...ada,
    code: await oneTimeCode(server),
    companyName: 'Acme',
    givenName: 'Ada',
    purchases: [{ service: 'SERVICE_MODELER', licences: 5 }],
  })
  const admin = await caller(server, ada)
  const { client, secret } = await admin('POST clients', {
    service: 'SERVICE_MODELER',
    name: 'Modeler Services',
    redirectUrls: [service.url + '/callback'],
    backchannelLogoutUrl: service.url + '/backchannel',
  })
  await service.connect(client.id, secret)
}

async function shareSignIn(browser, service) {
  const portal = await browser.window(desktop)
  const [first, second, third] = await Promise.all([1, 2, 3].map(() => portal.context().newPage()))
  await go(portal, '/people', 'Sign in')
  await showsForm(portal)

  const sessions = []
  const waitForOtherTab = (page, signInElsewhere, wake) =>
    service.signIn(page, async () => {
      await showsForm(page)
      await signInElsewhere()
      await wake()
    })
  const byPassword = async () => sessions.push(await service.signIn(third, () => signIn(third, ada)))
  const byReload = async () => sessions.push(await waitForOtherTab(second, byPassword, () => second.reload()))
  sessions.push(await waitForOtherTab(first, byReload, () => showAgain(first)))
  await showAgain(portal)
  await heading(portal, 'Users')
  assert.equal(new Set(sessions.map((s) => s.claims.sid)).size, 1)
  await go(first, '/sign-in?failed=outside', 'Sign in')
  await showsForm(first)

  for (const demand of [{ prompt: 'login' }, { max_age: '0' }]) {
    const signInAgain = async () => {
      await showsForm(second) // it appears after the page has decided to stay
      await signIn(second, ada)
    }
    sessions.push(await service.signIn(second, signInAgain, demand))
  }
  assert.equal(new Set(sessions.map((s) => s.claims.sid)).size, 3)
  await sessions[0].refresh()

  await go(first, '/', 'Home')
  await press(portal, 'Account')
  await press(portal, 'Sign out')
  await showsForm(portal)
  for (const session of sessions) await ended(session)

  const dialog = first.getByRole('dialog', { name: 'Your session has ended' })
  await dialog.waitFor()
  await signIn(portal, ada)
  await heading(portal, 'Home')
  await showAgain(first)
  await dialog.waitFor({ state: 'detached' })
}

/** A server that calls the session sufficient, and then refuses it, must not keep the tab busy. */
async function neverLoop(browser, service) {
  const page = await browser.window(desktop)
  let asked = 0
  await page.route('**/oidc/continue/ready?*', (route) => {
    asked++
    return route.fulfill({ json: { ready: true } })
  })
  await service.signIn(page, async () => {
    await showsForm(page)
    assert.equal(asked, 4)
    await signIn(page, ada)
  })
}

export async function tabs() {
  const server = await serve(['--portal'])
  const service = await startService(server.base)
  const browser = await open(server.base, service.url)
  browser.expect(/401 .*\/portal\/v1\//)
  try {
    await judged(browser, async () => {
      await setUp(server, service)
      await shareSignIn(browser, service)
      await neverLoop(browser, service)
    })
  } finally {
    await browser.close()
    service.stop()
    await server.stop()
  }
}

/** The browser resolves pemba.test to the loopback address (browsers.mjs), but does not trust it as localhost. */
export async function plainHttp() {
  const server = await serve(['--portal', '--grpc-preshared-key', key])
  const base = server.base.replace('127.0.0.1', 'pemba.test')
  const browser = await open(server.base, base)
  browser.expect(/40[14] .*\/portal\/v1\/|Cross-Origin-Opener-Policy/)
  try {
    await judged(browser, async () => {
      const page = await browser.window(desktop)
      const warning = page.getByText('Signing in needs HTTPS')
      const refusal = page.getByText('the browser did not keep the session')
      const visit = async (path, name) => {
        await page.goto(base + '/console' + path)
        await warning.waitFor()
        await audit(page, 'plain-http-' + name)
      }
      await visit('/first-run', 'first-run')
      await server.api('/portal/v1/first-run', { ...ada, code: await oneTimeCode(server), companyName: 'Acme', givenName: 'Ada' })
      const admin = await caller(server, ada)
      const { link } = await admin('POST users', { email: 'bea@acme.example', givenName: 'Bea' })
      await visit('/invite/' + link.split('/').pop(), 'invite')

      await visit('/', 'sign-in')
      await signIn(page, ada)
      await refusal.waitFor()
      await press(page, 'Operator sign-in')
      await refusal.waitFor({ state: 'detached' })
      await page.getByLabel('API key').first().fill(key)
      await press(page, 'Sign in')
      await refusal.waitFor()
      await audit(page, 'plain-http-refused')

      await go(page, '/sign-in')
      await showsForm(page)
      assert.equal(await warning.count(), 0, 'the loopback address needs no HTTPS')

      // A proxy that authenticates the browser needs no cookie.
      await page.setExtraHTTPHeaders({ Authorization: 'Bearer ' + key })
      await page.goto(base + '/console/ops/cluster')
      await page.locator('[data-health]').waitFor()
    })
  } finally {
    await browser.close()
    await server.stop()
  }
}
