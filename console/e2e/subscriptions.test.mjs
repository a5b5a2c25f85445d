import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { caller, inCompany as world, operator } from './demo.mjs'
import { audit, go } from './harness.mjs'

export { world }

const button = (within, name) => within.getByRole('button', { name, exact: true })
const modeler = async (call) => (await call('GET subscriptions')).subscriptions.find((s) => s.service === 'SERVICE_MODELER').id

async function choose(page, row, action) {
  await button(page, `Actions for ${row}`).click()
  await page.getByRole('menuitem', { name: action }).click()
}

async function submit(dialog, action) {
  await button(dialog, action).click()
  await dialog.waitFor({ state: 'detached' })
}

/** A user who is included through a group is found, gets a direct role, and loses only that again. */
export const throughGroups = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const sid = await modeler(call)
  const { user } = await call('POST users', { email: 'hal@acme.example', givenName: 'Hal', surname: 'Berg' })
  const { group } = await call('POST groups', { name: 'Movers', members: [{ user: user.id }] })
  await call(`POST subscriptions/${sid}/users`, { members: [{ group: group.id }], role: 'user' })

  const page = await as(d.admin, `/services/${sid}?tab=users&search=hal@`)
  const dialog = page.getByRole('dialog')
  await choose(page, 'Hal Berg', 'Change role')
  await dialog.getByRole('radio', { name: 'Viewer' }).check()
  await submit(dialog, 'Save')
  await page.getByText('Directly and through Movers').waitFor()
  await choose(page, 'Hal Berg', 'Remove')
  await dialog.getByText('Hal Berg keeps access').waitFor()
  await dialog.getByText('Hal Berg loses access to the subscription of Modeler as viewer').waitFor()
  await audit(page, 'remove-direct-entry')
  await submit(dialog, 'Remove direct entry')
  await page.getByText('Through Movers', { exact: true }).waitFor()
  await choose(page, 'Hal Berg', 'Remove')
  await dialog.getByText('remove them from the group “Movers”').waitFor()
  assert.ok(await button(dialog, 'Remove').isDisabled())

  await go(page, '/people?service=SERVICE_MODELER&search=hal@')
  await page.getByRole('row', { name: /Hal Berg/ }).getByRole('cell', { name: 'No', exact: true }).waitFor() // second factor
  await audit(page, 'people-through-groups')
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, 'Export').click()])
  assert.match(readFileSync(await file.path(), 'utf8'), /hal@acme/)
}

/** An operator creates a company, adds a subscription, changes its licences, and ends and resumes it. An observer only reads. */
export const companies = async ({ d, as, browser }) => {
  browser.expect(/40[03] .*\/operator\//)
  const page = await as(d.admin, '/ops/companies')
  const dialog = page.getByRole('dialog')
  await button(page, 'Create company').click()
  await dialog.getByLabel('Company name').fill('Globex')
  await dialog.getByLabel('Email').fill('gil@globex.example')
  await dialog.getByLabel('Given name').fill('Gil')
  await audit(page, 'company-create')
  await submit(dialog, 'Create company')
  const links = page.getByRole('region', { name: 'Links to send' })
  await links.getByText('/console/invite/').waitFor()
  await button(links, 'Close').click()

  await choose(page, 'Globex', 'Add subscription')
  await dialog.getByLabel('Licenses').fill('1')
  await dialog.getByLabel('Owner’s email').fill(d.admin.email)
  await button(dialog, 'Add subscription').click()
  await dialog.getByText('is not a user of the company').waitFor()
  await dialog.getByLabel('Owner’s email').fill('gil@globex.example')
  await submit(dialog, 'Add subscription')
  await page.getByText('1 of 1', { exact: true }).waitFor()
  assert.ok(await page.locator('.dt-scroll').evaluate((e) => e.scrollHeight <= e.clientHeight + 1), 'the row that moved down is cut off')
  await audit(page, 'companies')

  await choose(page, 'Globex', 'Change licenses')
  await dialog.getByLabel('Licenses').fill('1.5')
  await button(dialog, 'Save').click()
  await dialog.getByText('Enter a whole number of at least 1.').waitFor()
  await dialog.getByLabel('Licenses').fill('77')
  await submit(dialog, 'Save')

  await choose(page, 'Globex', 'End subscription')
  await dialog.getByText('ends immediately for 1 user').waitFor()
  await audit(page, 'subscription-end')
  await submit(dialog, 'End subscription')
  await page.getByText('ended', { exact: true }).waitFor()
  await choose(page, 'Globex', 'Resume subscription')
  await submit(dialog, 'Resume subscription')
  await page.getByText('ended', { exact: true }).waitFor({ state: 'detached' })

  await operator(d)('POST operator/subscriptions/harbour-bi/end', {})
  try {
    await go(page, '/')
    await page.getByText('The subscription ended on').waitFor()
  } finally {
    await operator(d)('POST operator/subscriptions/harbour-bi/resume', {})
  }

  const other = await as(d.editor, '/ops/companies')
  await other.locator('[data-empty=notAllowed]').waitFor()
  await operator(d)('POST operator/operators', { email: d.editor.email, role: 'observer' })
  await go(other, '/ops/companies')
  await other.getByText('1 of 77').waitFor()
  assert.equal(await other.getByRole('button', { name: /Create company|Actions for/ }).count(), 0)
}

/** Users' text keeps its direction and its line breaks. */
export const usersText = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const sid = await modeler(call)
  const hebrew = 'שלום, עולם!'
  const { workspace } = await call(`POST subscriptions/${sid}/workspaces`, { name: 'Greetings', description: hebrew })
  const { diagram } = await call(`POST workspaces/${workspace.id}/diagrams`, { name: 'Hello' })
  await call(`POST diagrams/${diagram.id}/comments`, { text: hebrew })
  const rightToLeft = async (at) => assert.deepEqual(await at.evaluate((e) => [getComputedStyle(e).direction, getComputedStyle(e).textAlign]), ['rtl', 'start'])
  const page = await as(d.admin, `/services/${sid}/workspaces/${workspace.id}`)
  const dialog = page.getByRole('dialog')
  await rightToLeft(page.getByText(hebrew))

  await button(page, 'Share').click()
  await dialog.getByLabel('Users or groups').first().fill(d.editor.email)
  await page.getByRole('option', { name: d.editor.email }).click()
  const message = dialog.getByLabel('Notification message')
  await message.pressSequentially(`${hebrew}\nBye`)
  assert.equal(await message.inputValue(), `${hebrew}\nBye`)
  await rightToLeft(message)
  await button(dialog, 'Save changes').click()
  await page.getByText(/^Added .* as \w+\.$/).first().waitFor()

  await go(page, `/services/${sid}/workspaces/${workspace.id}?tab=diagrams`)
  await choose(page, 'Hello', 'Comments')
  await rightToLeft(dialog.getByText(hebrew))
  await page.keyboard.press('Escape')
  await go(page, `/services/${sid}?search=Greetings`)
  await choose(page, 'Greetings', 'Delete')
  await dialog.getByText(/^\S+ .+ and \S+ .+ lose access$/).waitFor()
}
