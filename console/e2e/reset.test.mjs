// Without a mail server, a forgotten password is reset through an administrator.
import assert from 'node:assert/strict'
import { caller, inCompany as world } from './demo.mjs'
import { audit, go, settled } from './harness.mjs'
import { heading, press } from './sso/actions.mjs'

export { world }

async function setPassword(page, link, password) {
  await go(page, '/invite/' + link.split('/').pop())
  await page.locator('input[type=password]').first().waitFor()
  for (const field of await page.locator('input[type=password]').all()) await field.fill(password)
  await press(page, 'Set password and sign in')
  await heading(page, 'Home')
}

export const withoutMail = async ({ d, browser, as }) => {
  browser.expect(/status of 40[01]/)
  const call = await caller(d, d.admin)
  const { user, link: invitation } = await call('POST users', { email: 'cai@harbour.example', givenName: 'Cai' })
  const cai = await browser.window({ width: 1360 })
  await go(cai, '/sign-in', 'Sign in')
  await cai.getByLabel('Email').fill(user.email)
  await press(cai, 'Next')
  await press(cai, 'Forgot your password?')
  await cai.getByRole('alert').getByText('ask an administrator').waitFor()
  await audit(cai, 'reset-forgot')
  await setPassword(cai, invitation, 'korrekt Pferd 77 Klammer')

  const page = await as(d.admin, `/people/${user.id}?tab=sessions`)
  await press(page, 'Reset password')
  await audit(page, 'reset-confirm')
  await press(page.getByRole('dialog'), 'Create link')
  const link = await page.getByText(/pemba_link_/).innerText()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await audit(page, 'reset-link')
  assert.notEqual(link, invitation)
  await setPassword(await browser.window(), link, 'noch ein Pferd 78 Klammer')
}

/** A refusal is in the page's words, and no button is offered that always fails. */
export const refusals = async ({ d, browser, as }) => {
  browser.expect(/status of 40[04]/)
  const call = await caller(d, d.admin)
  const { link } = await call('POST users', { email: 'dee@harbour.example', givenName: 'Dee' })
  const dee = await browser.window({ width: 1360 })
  await go(dee, '/invite/' + link.split('/').pop())
  await dee.locator('input[type=password]').first().waitFor()
  for (const field of await dee.locator('input[type=password]').all()) await field.fill('abc')
  await press(dee, 'Set password and sign in')
  assert.match(await dee.getByRole('alert').innerText(), /^The value has 3 characters/)
  await audit(dee, 'invite-short-password')

  const { person } = await call('GET me')
  const page = await as(d.admin, `/people/${person.id}?tab=sessions`)
  await page.setViewportSize({ width: 1360, height: 860 })
  await settled(page)
  assert.equal(await page.getByRole('button', { name: 'Reset password' }).count(), 0)

  await go(page, '/audit?since=2030-01-02&until=2030-01-01')
  await page.getByText('The end date is before the start date').waitFor()
  await audit(page, 'audit-ends-early')
  await press(page, 'Clear the end date')
  await page.getByText('No records match the filter').waitFor()
}
