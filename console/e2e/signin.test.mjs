// Sign-ins that do not go straight through: two tabs, a stale page, and a broken provider.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { caller } from './demo.mjs'
import { audit, go, judged, oneTimeCode, open, serve, settled, until } from './harness.mjs'
import { ended, enterAddress, heading, press, throughProvider } from './sso/actions.mjs'
import { startProvider } from './sso/provider.mjs'
import { startService } from './sso/service.mjs'

const ada = { email: 'ada@acme.example', password: 'correct horse 77 staple', subject: randomUUID() }
const desktop = { width: 1360 }

async function setUp(world) {
  const { server, provider, service } = world
  await server.api('/portal/v1/first-run', {
    code: await oneTimeCode(server),
    companyName: 'Acme',
    givenName: 'Ada',
    email: ada.email,
    password: ada.password,
    purchases: [{ service: 'SERVICE_MODELER', licences: 5 }],
  })
  world.admin = await caller(server, ada)
  const settings = { name: 'Acme login', issuer: provider.url, clientId: provider.clientId, domains: ['acme.example'], enabled: true }
  const save = (id) => world.admin('POST authenticators', { ...settings, id, clientSecret: provider.newSecret() })
  const { authenticator } = await save()
  world.replaceSecret = () => save(authenticator.id)
  const { client, secret } = await world.admin('POST clients', {
    service: 'SERVICE_MODELER',
    name: 'Modeler Services',
    portalUrl: service.url,
    redirectUrls: [service.url + '/callback'],
    logoutUrls: [service.url + '/signed-out'],
    backchannelLogoutUrl: service.url + '/backchannel',
  })
  await service.connect(client.id, secret)
}

/** The second tab begins and finishes while the first shows the provider's page. */
async function twoTabs({ browser, service }) {
  const first = await browser.window(desktop)
  const second = await first.context().newPage()
  let inner
  const outer = await service.signIn(first, async () => {
    await enterAddress(first, ada)
    await heading(first, 'Acme login')
    inner = await service.signIn(second, () => throughProvider(second, ada))
    await second.close()
    await first.getByLabel('Account').fill(ada.subject)
    await press(first, 'Continue')
  })
  await outer.signOut(first)
  await ended(inner)
  await first.close()
}

async function stalePage({ browser }) {
  const page = await browser.window(desktop)
  await go(page, '/sign-in')
  await page.getByRole('button', { name: 'Operator sign-in' }).waitFor()
  await audit(page, 'signin-console')
  await go(page, '/sign-in?to=' + encodeURIComponent('/oidc/continue?request=expired'))
  await throughProvider(page, ada)
  await page.getByText('Open the service again').waitFor()
  await page.getByRole('link', { name: /^Open .*Modeler/ }).waitFor()
  await settled(page)
  await audit(page, 'signin-expired')

  browser.expect(/400 .*\/oidc\/authorize/)
  await page.goto('/oidc/authorize?client_id=<b>deleted')
  await page.getByText('<b>deleted').waitFor()
  await audit(page, 'signin-error')
  await page.getByRole('link', { name: 'Go to the portal' }).click()
  await heading(page, 'Home')
  return page
}

async function brokenProvider({ browser, provider, service, admin, replaceSecret }, adminPage) {
  const reports = (field) =>
    until(
      async () => (await admin('GET authenticators')).authenticators[0][field],
      () => `the provider has no ${field}`,
    )
  const page = await browser.window(desktop)
  provider.expireSecret()
  const { claims } = await service.signIn(page, async () => {
    await throughProvider(page, ada)
    await page.getByText('Sign-in failed').waitFor()
    await heading(page, 'Sign in to Acme')
    await page.getByText('to continue to Modeler Services').waitFor()
    assert.equal(await page.getByLabel('Email').inputValue(), ada.email)
    assert.equal(await page.getByRole('button', { name: 'Operator sign-in' }).count(), 0)
    await audit(page, 'signin-failed')

    await reports('failure')
    await go(adminPage, '/', 'Home')
    await adminPage.getByText('Sign-in with “Acme login” is failing').waitFor()
    await settled(adminPage)
    await audit(adminPage, 'signin-home')
    await adminPage.getByRole('link', { name: 'Review provider' }).click()
    await adminPage.getByRole('row', { name: /Acme login.*failing/ }).waitFor()
    await audit(adminPage, 'signin-provider')

    await replaceSecret()
    await press(page, 'Next')
  })
  await reports('signedInAt')
  await adminPage.reload()
  await adminPage.getByRole('row', { name: /Acme login.*working/ }).waitFor()
  await go(adminPage, '/audit?result=refused')
  await adminPage.getByRole('row', { name: /Signed-out visitor.*identity provider as Ada/ }).waitFor()
  await audit(adminPage, 'signin-audit')
  await go(adminPage, '/people/' + claims.sub)
  await adminPage.getByText('Linked to “Acme login” since').waitFor()
  await audit(adminPage, 'signin-user')
}

export async function noDeadEnd() {
  const server = await serve(['--portal', '--grpc-preshared-key', randomUUID()])
  const provider = await startProvider(server.base + '/portal/v1/oidc/callback', [ada])
  const service = await startService(server.base)
  const browser = await open(server.base, provider.url, service.url)
  browser.expect(/401 .*\/portal\/v1\/me\)/) // the sign-in page asks whether there is a session
  const world = { server, provider, service, browser }
  try {
    await judged(browser, async () => {
      await setUp(world)
      await twoTabs(world)
      const signedIn = await stalePage(world)
      await brokenProvider(world, signedIn)
    })
  } finally {
    await browser.close()
    service.stop()
    provider.stop()
    await server.stop()
  }
}
