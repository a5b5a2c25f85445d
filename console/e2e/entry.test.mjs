import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { audit, inServer, oneTimeCode, signIn, until } from './harness.mjs'

// What is written past the portal are sessions and links, to bring their end nearer.
export const world = inServer(['--portal', '--portal-raw-writes'])

const titled = (page, name) => page.getByRole('heading', { level: 1, name }).waitFor()
const password = 'korrekt Pferd 77 Heftklammer'
const ada = { email: 'ada@acme.example', password }
const ben = { email: 'ben@acme.example', password: 'noch ein Pferd 78 Klammer' }

/** firstRun: a person who opens a new installation is led to make its company, and to invite the first colleague, who is told whom to ask. */
export const firstRun = async ({ server, browser, page }) => {
  browser.expect(/401 .*\/first-run\)/)
  browser.expect(/404 .*\/links\/inspect\)/)
  await page.goto('/console/people')
  await page.getByRole('link', { name: 'Start setup' }).click()
  await titled(page, 'Welcome to Pemba')
  await page.getByLabel('Code').fill('not the code')
  await page.getByLabel('Company name').fill('Acme')
  await page.getByLabel('Given name').fill('Ada')
  await page.getByLabel('Surname').fill('Min')
  await page.getByLabel('Email').fill(ada.email)
  await page.getByLabel(/^Password/).first().fill(password)
  await page.getByRole('button', { name: 'Create company' }).click()
  await page.getByText('the one-time code is wrong', { exact: false }).waitFor()
  await audit(page, 'first-run')
  await page.getByLabel('Code').fill(await oneTimeCode(server))
  await page.getByRole('button', { name: 'Create company' }).click()
  await titled(page, 'Home')
  await page.getByText('Getting started').waitFor()
  await page.getByText('Healthy.', { exact: false }).waitFor()
  await page.getByText('Ada Min created the company').waitFor()
  await audit(page, 'home-first')

  await page.getByRole('navigation').getByRole('link', { name: 'Users' }).click()
  await page.getByRole('button', { name: 'Add', exact: true }).click()
  await page.getByRole('dialog').getByLabel('Given name').fill('Ben')
  await page.getByRole('dialog').getByRole('textbox', { name: 'Email', exact: true }).fill(ben.email)
  await page.keyboard.press('Control+Enter')
  await page.getByRole('row', { name: /Ben/ }).waitFor()

  const link = await page.getByText(/pemba_link_/).innerText()
  const other = await browser.window()
  await other.goto(link)
  await other.getByText('You were invited to Acme.').waitFor()
  await other.getByLabel('New password').first().fill('short')
  await other.getByText('easy to guess', { exact: false }).waitFor()
  await other.getByLabel('Repeat password').first().fill('shor')
  await other.getByText('The passwords do not match').waitFor()
  await audit(other, 'invite')
  await other.getByLabel('New password').first().fill(ben.password)
  await other.getByLabel('Repeat password').first().fill(ben.password)
  await other.getByRole('button', { name: 'Set password and sign in' }).click()
  await titled(other, 'Home')
  await other.getByText('Ask Ada Min to include you.').waitFor()
  await audit(other, 'home-no-service')

  // A link is good once.
  await other.goto(link)
  await titled(other, 'This link is no longer valid')
  await audit(other, 'invite-gone')
  await other.getByText('ask an administrator', { exact: false }).waitFor()
}

/** over: a session ends by the clock while its page is open, and goes on where it was when one signs in again. */
export const over = async ({ server, browser, page }) => {
  browser.expect(/401/)
  await page.goto('/console/people?search=ben')
  await signIn(page, ada)
  await page.getByRole('row', { name: /Ben/ }).waitFor()
  const { value: token } = (await page.context().cookies()).find((c) => c.name === '__Host-session')
  const key = 'portal/session/' + createHash('sha256').update(token).digest('hex')
  const { document: d } = await server.api('/pemba/v1/documents/get', { key })
  await server.api('/pemba/v1/documents/write', { key, documentClass: d.documentClass, value: { ...d.value, expires: new Date(Date.now() + 500).toISOString() } })
  await until(async () => (await fetch(server.base + '/portal/v1/me', { headers: { Authorization: 'Bearer ' + token } })).status === 401, () => 'the session goes on')

  // The next request shows it. Focus and type in one step: a background request may open the dialog, which takes the focus.
  await page.getByRole('searchbox').evaluate((field) => {
    field.focus()
    field.ownerDocument.execCommand('insertText', false, 'zzz')
  })
  const dialog = page.getByRole('dialog', { name: 'Your session has ended' })
  await dialog.waitFor()
  await dialog.getByLabel('Password').first().fill('wrong')
  await page.keyboard.press('Enter')
  await dialog.getByRole('alert').waitFor()
  await dialog.getByLabel('Password').first().fill(ada.password)
  await page.keyboard.press('Enter')
  await dialog.waitFor({ state: 'detached' })
  await page.getByText('No results').waitFor()
}

/** outdatedLink: an invitation expires by the clock, and its page leads on. */
export const outdatedLink = async ({ server, browser, page }) => {
  browser.expect(/40[14]/)
  const session = await fetch(server.base + '/portal/v1/session', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(ada) })
  const as = { Authorization: 'Bearer ' + session.headers.getSetCookie()[0].split(/[=;]/)[1] }
  const { companyId } = await server.api('/portal/v1/me', undefined, as)
  const { user, link } = await server.api('/portal/v1/users', { email: 'late@acme.example', givenName: 'Late' }, as)
  await page.setViewportSize({ width: 1360, height: 860 })
  await page.goto(link)
  await page.getByLabel('Repeat password').waitFor()

  const key = `portal/c/${companyId}/link/${user.id}`
  const { document: d } = await server.api('/pemba/v1/documents/get', { key })
  await server.api('/pemba/v1/documents/write', { key, documentClass: d.documentClass, value: { ...d.value, expires: new Date(Date.now() - 1000).toISOString() } })
  await page.reload()
  await page.getByRole('heading', { name: 'This link is no longer valid' }).waitFor()
  await page.getByText('Ask an administrator of your company').waitFor()
  assert.equal(await page.getByRole('button').count(), 0, 'without a mail server, no link can be sent')
  await audit(page, 'invite-expired')
  await page.getByRole('link', { name: 'Sign in' }).click()
  await page.getByRole('heading', { level: 1, name: 'Sign in' }).waitFor()
}

/** wrong: a sign-in that fails says the same for every address, and after some there is a wait. */
export const wrong = async ({ browser, page }) => {
  browser.expect(/4(01|29) .*\/session\)/)
  const seen = []
  for (const email of ['nobody@acme.example', ben.email]) {
    await page.goto('/console/sign-in')
    await signIn(page, { email, password: 'wrong' })
    seen.push(await page.getByRole('alert').textContent())
  }
  assert.equal(seen[0], seen[1], 'it says who is known')
  const submit = page.getByRole('button', { name: 'Sign in', exact: true }) // which is pressed when it can be
  for (let i = 1; i < 5; i++) {
    await page.getByLabel('Password').first().fill('wrong ' + i)
    await Promise.all([page.waitForResponse(/\/portal\/v1\/session$/), submit.click()])
  }
  await page.getByLabel('Password').first().fill(ben.password)
  await submit.click()
  await page.getByRole('alert').getByText(/^Too many attempts\. Wait 15 min/).waitFor()
  await audit(page, 'sign-in-locked')
}
