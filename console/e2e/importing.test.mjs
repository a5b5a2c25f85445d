import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { caller, inCompany } from './demo.mjs'
import { audit } from './harness.mjs'

export const world = (all) => inCompany(all)

/** hrFile: leavers are not invited, a sole owner gets a successor, departments become groups, and the links are handed out. */
export const hrFile = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const editor = await caller(d, d.editor)
  await editor('POST subscriptions/harbour-modeler/workspaces', { name: 'Only hers' })
  const page = await as(d.admin, '/people/import')
  await page.locator('main textarea').fill([
    'First name,Last name,Work email,Status,Department,Services',
    'Rosa,Lind,rosa@harbour.example,Active,Pricing,Modeler',
    'Tom,Ek,tom@harbour.example,Terminated,Pricing,Modeler',
    'Una,Falk,una@harbour.example,On leave,Pricing,',
    `Lena,Vogt,${d.editor.email},Terminated,,`,
  ].join('\n'))
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByRole('combobox', { name: 'Department' }).click()
  await page.getByRole('option', { name: 'Groups', exact: true }).click()
  await page.getByRole('checkbox', { name: /already|existing/i }).first().check()
  await audit(page, 'import-status-columns')
  await page.locator('main button[type=submit]').click()

  await page.getByText('1 row needs a successor.').waitFor()
  await page.getByRole('row', { name: /rosa@.*Groups: Pricing · Services: Modeler · Invitation/ }).waitFor()
  await page.getByRole('row', { name: /una@.*is not understood/ }).waitFor()
  await audit(page, 'import-successor')
  await page.getByRole('textbox', { name: 'New owner' }).fill('ingrid')
  await page.getByRole('option', { name: /Ingrid Solberg/ }).click()
  await page.getByText('2 users will be deactivated').waitFor()
  await page.getByText('Ingrid Solberg becomes owner of the model “Only hers”').waitFor()
  await page.getByRole('button', { name: 'Import 3' }).click()

  await page.getByRole('button', { name: /another/ }).waitFor()
  await audit(page, 'import-links')
  const [links] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Download links' }).click()])
  assert.match(readFileSync(await links.path(), 'utf8'), /email,link\r\nrosa@harbour\.example,http\S+\/invite\/\S+\r\n$/)
  const state = async (email) => (await call(`GET users?search=${email}`)).users[0]?.state
  assert.equal(await state('tom@harbour.example'), 'USER_STATE_DEACTIVATED')
  assert.equal(await state(d.editor.email), 'USER_STATE_DEACTIVATED')
  assert.equal(await state('una@harbour.example'), undefined)
}

/** reactivation: only a status that the user maps in this import reactivates, not a preselected or remembered one. */
export const reactivation = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const load = (rows) => call('POST users:import', { csv: ['email,given_name,active', ...rows].join('\n'), update: true })
  const { rows } = await load(['vera@harbour.example,Vera,false', 'wim@harbour.example,Wim,false', 'xena@harbour.example,Xena,true'])
  const deactivated = async (name) => (await call(`GET users?search=${name}@harbour.example`)).users[0].state === 'USER_STATE_DEACTIVATED'
  const page = await as(d.admin, '/people/import')
  const press = (name) => page.getByRole('button', { name, exact: true }).click()
  const column = (name) => page.getByRole('combobox', { name })
  const paste = async () => {
    await page.locator('main textarea').fill([
      'Work email,Employment Status,Position Status,id',
      'vera@harbour.example,Full-Time,Active,',
      'wim@harbour.example,Full-Time,Terminated,',
      `xena.berg@harbour.example,Full-Time,Active,${rows[2].userId}`,
    ].join('\n'))
    await press('Next')
    await page.getByRole('checkbox', { name: 'Update existing users' }).check()
    assert.equal(await column('Position Status').inputValue(), 'Status (guessed)')
  }
  const withheld = page.getByRole('row', { name: /vera@.*Stays deactivated/ })

  await paste()
  await audit(page, 'import-guessed-status')
  await press('See what would happen')
  await withheld.waitFor()
  await page.getByRole('row', { name: /wim@.*disagree/ }).waitFor()
  await page.getByText('1 email address will change.').waitFor()
  await audit(page, 'import-withheld')
  await press('Import 1')
  await page.getByText('1 email address changed.').waitFor()
  await page.getByText('a guessed status column reactivates nobody').waitFor()
  await withheld.waitFor()
  assert.deepEqual([await deactivated('vera'), await deactivated('wim')], [true, true])

  await press('Import another file')
  await paste()
  await press('See what would happen')
  await withheld.waitFor()
  await press('Back') // keeps "Update existing users"
  await column('Position Status').click()
  await page.getByRole('option', { name: 'Active', exact: true }).click()
  await audit(page, 'import-chosen-status')
  assert.match(await column('Employment Status').inputValue(), /^Ignored/)
  await press('See what would happen')
  await page.getByText('1 user will be reactivated').waitFor()
  await press('Import 1')
  await page.getByText('1 user was reactivated').waitFor()
  await audit(page, 'import-reactivated')
  assert.deepEqual([await deactivated('vera'), await deactivated('wim')], [false, true])

  await load(['vera@harbour.example,Vera,false'])
  await press('Import another file')
  await paste()
  await press('See what would happen')
  await withheld.waitFor()
}

/** reusedAddress: the review refuses a new hire at a leaver's address, and says what a returning user does not regain. */
export const reusedAddress = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const load = (rows) => call('POST users:import', { csv: ['email,given_name,active', ...rows].join('\n'), update: true })
  const { rows } = await load(['js@harbour.example,John,true', 'kim@harbour.example,Kim,true', 'lou@harbour.example,Lou,true'])
  for (const { userId } of rows) await call('POST administrators', { userId })
  await load(['js@harbour.example,John,false', 'kim@harbour.example,Kim,false', 'lou@harbour.example,Lou,false'])

  // A directory that tries to give Lou's account away makes the time of the deactivation unknown.
  const { secret } = await call('POST scim-tokens', { name: 'Okta' })
  const settings = await as(d.admin, '/people')
  const provision = (value) => fetch(new URL(`/scim/v2/Users/${rows[2].userId}`, settings.url()), {
    method: 'PATCH',
    headers: { Authorization: `Bearer ${secret}`, 'Content-Type': 'application/scim+json' },
    body: JSON.stringify({ schemas: ['urn:ietf:params:scim:api:messages:2.0:PatchOp'], Operations: [{ op: 'replace', value }] }),
  })
  assert.equal((await provision({ active: true, externalId: 'first' })).status, 200)
  assert.equal((await provision({ externalId: 'second', name: { givenName: 'Liv' } })).status, 400)

  const page = await as(d.admin, '/people/import')
  await page.locator('main textarea').fill('email,given_name,active\njs@harbour.example,Jane,true\nkim@harbour.example,Kim,true\nlou@harbour.example,Lou,true')
  await page.getByRole('button', { name: 'Next', exact: true }).click()
  await page.getByRole('checkbox', { name: 'Update existing users' }).check()
  await page.getByRole('button', { name: 'See what would happen' }).click()
  await page.getByRole('row', { name: /js@.*would reactivate John under another given name/ }).waitFor()
  await page.getByRole('row', { name: /kim@.*Account of Kim · Administrator again/ }).waitFor()
  const lou = page.getByRole('row', { name: /lou@.*Not restored: administrator role/ })
  await lou.waitFor()
  await audit(page, 'import-reused-address')
  await page.getByRole('button', { name: 'Import 2' }).click()
  await page.getByText('1 user did not regain their credentials or administrator role.').waitFor()
  await lou.waitFor()
}

/** lostLetters: Excel's plain CSV spoils no name, and the review shows what a row replaces. */
export const lostLetters = async ({ d, browser, as }) => {
  browser.expect(/400 .*users:read/)
  const call = await caller(d, d.admin)
  await call('POST users', { email: 'ana@harbour.example', givenName: 'Ana', surname: 'Petrović' })
  await call('POST users', { email: 'soren@harbour.example', givenName: 'Soren', surname: 'Dahl' })
  const rows = ['email,given_name,surname,job_title', 'ana@harbour.example,Ana,Petrovi?,', 'luka@harbour.example,Luka,Modri?,', 'soren@harbour.example,Søren,Dahl,Actuary']
  const page = await as(d.admin, '/people/import')
  await page.setViewportSize({ width: 1360, height: 860 })
  await page.locator('input[type=file]').setInputFiles({ name: 'excel.csv', mimeType: 'text/csv', buffer: Buffer.from(rows.join('\r\n'), 'latin1') })
  await page.getByText('Line 4: not UTF-8 text').waitFor()
  assert.doesNotMatch(await page.locator('main').innerText(), /--encoding|Context/)
  await audit(page, 'import-encoding')
  await page.getByLabel('Encoding').selectOption('windows-1252')
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByRole('checkbox', { name: /already|existing/i }).first().check()
  await page.locator('main button[type=submit]').click()
  await page.getByRole('row', { name: /ana@.*Surname: "Petrovi\?" has a question mark/ }).waitFor()
  await page.getByRole('row', { name: /luka@.*Surname: "Modri\?"/ }).waitFor()
  await page.getByRole('row', { name: /Given name: Soren → Søren · Job title: \(empty\) → Actuary/ }).waitFor()
  await audit(page, 'import-edits')
  await page.getByRole('button', { name: 'Import 1' }).click()
  await page.getByRole('button', { name: /another/ }).waitFor()
  await page.getByRole('listitem').getByText('Surname: "Modri?"').waitFor()
  assert.equal((await call('GET users?search=ana@harbour')).users[0].surname, 'Petrović')
}
