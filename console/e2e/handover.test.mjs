// A page never outlives its user, and nobody deactivates themselves by a selection.
import assert from 'node:assert/strict'
import { caller, inCompany as world } from './demo.mjs'
import { audit, go, signIn, until } from './harness.mjs'
import { heading, press } from './sso/actions.mjs'

export { world }

const desktop = { width: 1360, height: 860 }
const refusedToNextUser = /status of 40[013]/ // the page may read again, with either cookie, before it learns of the change
const ended = (page) => page.getByRole('dialog', { name: 'Your session has ended' })
const visibleText = (page) => page.locator('body').innerText()
const transition = (page, type) => page.evaluate((t) => window.dispatchEvent(new PageTransitionEvent(t, { persisted: true })), type)

/** replaces demands that an action makes a tab load a new document, with a heading. */
async function replaces(page, name, action) {
  await page.evaluate(() => Object.assign(window, { earlier: true }))
  await Promise.all([page.waitForEvent('load'), action()])
  await heading(page, name)
  assert.equal(await page.evaluate(() => window.earlier), undefined)
}

/** changeCookie signs in as single sign-on to a service does, without any page of the console. */
const changeCookie = (page, path, body) =>
  page.evaluate(
    async ([to, text]) => (await fetch(to, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: text })).text(),
    ['/portal/v1/' + path, JSON.stringify(body)],
  )

async function fillNewUser(page, name) {
  await press(page, 'Add')
  const dialog = page.getByRole('dialog')
  await dialog
    .getByLabel(/^Email/)
    .first()
    .fill(name + '@harbour.example')
  await dialog.getByLabel(/^Given name/).fill(name)
  return dialog
}

export const signOut = async ({ d, browser, as }) => {
  browser.expect(/401|502/)
  const page = await as(d.admin, '/people')
  await page.setViewportSize(desktop)
  await (await fillNewUser(page, 'bea')).locator('button[type=submit]').click()
  await page.getByText(/pemba_link_/).waitFor()

  await page.route('**/session/end', (route) => route.fulfill({ status: 502, body: 'Bad Gateway' }), { times: 1 })
  await press(page, 'Account')
  await press(page, 'Sign out')
  await page.getByRole('alert').getByText('You are still signed in').waitFor()
  await page.getByRole('heading', { level: 1 }).click() // closes the menu
  await audit(page, 'handover-sign-out-failed')

  await replaces(page, 'Sign in', () => press(page, 'Try again'))
  await signIn(page, d.editor)
  await heading(page, 'Home')
  assert.doesNotMatch(await page.content(), /pemba_link_/)
}

export const endedSession = async ({ d, browser, as }) => {
  browser.expect(/401/)
  const page = await as(d.admin, '/people')
  await page.setViewportSize(desktop)
  const second = await page.context().newPage()
  const signOutElsewhere = async () => {
    await go(second, '/')
    await press(second, 'Account')
    await press(second, 'Sign out')
    await ended(page).waitFor()
  }
  const dialog = await fillNewUser(page, 'unsaved')
  await signOutElsewhere()
  await page.keyboard.press('Control+k')
  assert.equal((await visibleText(page)).trim(), (await ended(page).innerText()).trim())
  assert.equal(await page.title(), 'Pemba')
  await audit(page, 'handover-ended')

  await ended(page).getByLabel('Password').first().fill(d.admin.password)
  await press(ended(page), 'Sign in')
  await ended(page).waitFor({ state: 'detached' })
  assert.equal(await dialog.getByLabel(/^Given name/).inputValue(), 'unsaved')
  assert.equal(await page.title(), 'Users · Pemba')

  await signOutElsewhere()
  await press(page, 'Use another email address')
  await replaces(page, 'Home', async () => {
    await ended(page).getByLabel('Email').fill(d.editor.email)
    await press(page, 'Next')
    await ended(page).getByLabel('Password').first().fill(d.editor.password)
    await press(ended(page), 'Sign in')
  })
}

export const linkInAnotherTab = async ({ d, browser, as }) => {
  browser.expect(refusedToNextUser)
  const call = await caller(d, d.admin)
  const { link } = await call('POST users', { email: 'cai@harbour.example', givenName: 'Cai' })
  const page = await as(d.admin, '/people')
  const second = await page.context().newPage()
  await go(second, '/invite/' + link.split('/').pop())
  await second.locator('input[type=password]').first().waitFor()
  for (const field of await second.locator('input[type=password]').all()) await field.fill('korrekt Pferd 77 Klammer')
  await replaces(page, 'Home', () => second.locator('button[type=submit]').click())
}

export const operatorKey = async ({ d, browser, as }) => {
  browser.expect(refusedToNextUser)
  const page = await as(d.admin, '/people')
  const signInUnseen = async (path, body) => {
    await changeCookie(page, path, body)
    await page.evaluate(() => window.dispatchEvent(new Event('focus'))).catch(() => undefined) // it may have left already
  }
  await replaces(page, /./, () => signInUnseen('session/key', { key: d.key }))
  await replaces(page, 'Home', () => signInUnseen('session', d.editor))
}

/** Playwright turns the back/forward cache off, so its events are sent by hand. */
export const restored = async ({ d, browser, as }) => {
  browser.expect(refusedToNextUser)
  const page = await as(d.admin, '/people')
  await transition(page, 'pagehide')
  assert.equal((await visibleText(page)).trim(), '')
  await transition(page, 'pageshow')
  await heading(page, 'Users')

  await transition(page, 'pagehide')
  await replaces(page, 'Home', async () => {
    await changeCookie(page, 'session', d.editor)
    await transition(page, 'pageshow').catch(() => undefined) // it may have left already
  })
}

/** A page that is restored, or misses a file, reloads. That must not take a leaving page back to the earlier user's address. */
export const reloadWhileLeaving = async ({ d, browser, as }) => {
  browser.expect(refusedToNextUser)
  for (const type of ['pageshow', 'vite:preloadError']) {
    const page = await as(d.admin, '/people')
    await page.evaluate((t) => {
      const root = document.getElementById('root') // a leaving page empties it
      const interrupt = () => {
        if (!root.hasChildNodes()) window.dispatchEvent(new PageTransitionEvent(t, { persisted: true }))
      }
      new MutationObserver(interrupt).observe(root, { childList: true })
    }, type)
    await replaces(page, 'Home', async () => {
      await changeCookie(page, 'session', d.editor)
      await page.evaluate(() => window.dispatchEvent(new Event('focus'))).catch(() => undefined) // it may have left already
    })
  }
}

export const bulk = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  for (const name of ['Aaa', 'Aab']) await call('POST users', { email: name + '@harbour.example', givenName: name, surname: name })
  const deactivated = async () => (await call('GET users?search=Aa')).users.filter((u) => u.state === 'USER_STATE_DEACTIVATED').length
  const before = await deactivated()
  const page = await as(d.admin, '/people')
  await page.setViewportSize(desktop)
  const dialog = page.getByRole('dialog')
  const select = (text) => page.getByRole('row').filter({ hasText: text }).getByRole('checkbox').check()
  const selectAll = async () => {
    await page.getByRole('searchbox').fill(d.admin.email)
    await select(d.admin.email)
    await page.getByRole('searchbox').fill('Aa')
    for (const name of ['Aaa Aaa', 'Aab Aab']) await select(name)
  }
  await selectAll()
  await press(page, 'Deactivate')
  await dialog.getByText('Your own account is left out').waitFor()
  await dialog.getByText('2 users will lose all access').waitFor()
  await dialog.getByText('one of these users').waitFor()
  await audit(page, 'handover-deactivate')
  await press(dialog, 'Deactivate')
  await dialog.getByText('2 of 2 done').waitFor()
  assert.equal(await deactivated(), before + 2)
  await page.keyboard.press('Escape')

  const shown = page
    .getByRole('row')
    .filter({ hasText: /Aa[ab] / })
    .filter({ hasText: /deactivated/i })
  await until(
    async () => (await shown.count()) === 2,
    () => 'the list does not show the deactivation',
  )
  await selectAll()
  await audit(page, 'handover-bar')
  await press(page, 'Activate')
  await dialog.getByText('Left out: 1 user not deactivated').waitFor()
  await audit(page, 'handover-activate')
  await press(dialog, 'Activate')
  await dialog.getByText('2 of 2 done').waitFor()
  assert.equal(await deactivated(), before)
}
