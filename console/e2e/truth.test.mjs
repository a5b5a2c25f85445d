// Dialogs and results say what happens, and what is shown only once is not lost to Back.
import assert from 'node:assert/strict'
import { caller, inCompany } from './demo.mjs'
import { audit, settled, until } from './harness.mjs'

export const world = inCompany

const sub = 'subscriptions/harbour-modeler'
const press = (within, name) => within.getByRole('button', { name, exact: true }).click()
const row = (page, name) => page.getByRole('row', { name: new RegExp(name) })

/** hire creates a user who has a password. */
async function hire(call, givenName, surname) {
  const who = { email: `${givenName}@${surname}.example`.toLowerCase(), password: 'seven lamps on a quiet pier' }
  const { user, link } = await call('POST users', { email: who.email, givenName, surname })
  await call('POST links/redeem', { token: link.split('/').at(-1), password: who.password })
  return { ...who, id: user.id }
}

async function choose(page, name, entry) {
  await row(page, name).getByRole('button').last().click()
  await page.getByRole('menuitem', { name: entry, exact: true }).click()
}

async function inviteTo(page, addresses, service) {
  await press(page, 'Invite')
  const dialog = page.getByRole('dialog', { name: 'Invite users' })
  await dialog.getByLabel('Email addresses').fill(addresses.join('\n'))
  if (service) await dialog.getByLabel('Service').selectOption(service)
  await press(dialog, `Invite ${addresses.length} users`)
  await dialog.getByRole('button', { name: 'Done' }).waitFor()
  return dialog
}

export const bulkDeactivation = async ({ d, browser, as }) => {
  browser.expect(/400 .*\/deactivate\)/)
  const call = await caller(d, d.admin)
  const [una, ugo, heir] = [await hire(call, 'Una', 'Leaver'), await hire(call, 'Ugo', 'Leaver'), await hire(call, 'Olga', 'Heiress')]
  await hire(call, 'Otto', 'Heiress')
  await call(`POST ${sub}/users`, { members: [{ user: heir.id }, { user: ugo.id }], role: 'owner' })
  await call(`POST ${sub}/users`, { members: [{ user: una.id }], role: 'user' })
  const { workspace } = await (await caller(d, una))(`POST ${sub}/workspaces`, { name: 'Unas' })
  await hire(call, 'Uli', 'Leaver')

  const page = await as(d.admin, '/people?search=leaver')
  const bar = page.getByRole('region', { name: 'Selected users' })
  const dialog = page.getByRole('dialog')
  const field = dialog.getByRole('textbox', { name: 'New owner' })
  for (const name of ['Una', 'Ugo', 'Uli']) await row(page, name).getByRole('checkbox').check()
  await press(bar, 'Deactivate')
  await field.fill('ugo') // an owner, but he leaves too
  await page.getByText('The new owner must own the subscription').waitFor()
  await field.fill('')
  await dialog.getByRole('heading').click()
  await press(dialog, 'Deactivate')
  await dialog.getByText('2 of 3 done').waitFor()
  await dialog.getByRole('button', { name: 'Close' }).last().click()

  await bar.getByText('1 selected').waitFor()
  await press(bar, 'Deactivate')
  await field.fill('heiress')
  await settled(page)
  await until(
    async () => (await page.getByRole('option').count()) === 1,
    () => 'others than the owner are offered',
  )
  await audit(page, 'truth-successors')
  await page.getByRole('option', { name: /Olga Heiress.*owner of/ }).click()
  await press(dialog, 'Deactivate')
  await dialog.getByText('1 of 1 done').first().waitFor()

  await call(`POST users/${una.id}/activate`, {})
  const { entries } = await call(`GET workspaces/${workspace.id}/access`)
  assert.deepEqual(
    entries.map((e) => [e.member.name, e.role]),
    [['Olga Heiress', 'owner']],
  )
}

export const deadLinks = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  await call('POST users', { email: 'ivy@dead.example', givenName: 'Ivy', surname: 'Dead' })
  const page = await as(d.admin, '/people?search=dead.example')
  const dialog = page.getByRole('dialog')
  const copy = page.getByRole('button', { name: 'Copy link' })
  await choose(page, 'Ivy', 'Resend invitation')
  await copy.waitFor()
  await choose(page, 'Ivy', 'Edit')
  await dialog.getByRole('textbox', { name: 'Email', exact: true }).fill('ivy2@dead.example')
  await press(dialog, 'Save')
  await page.getByRole('listitem').getByText('The invitation link of Ivy Dead no longer works').waitFor()
  assert.equal(await copy.count(), 0)

  await choose(page, 'Ivy', 'Resend invitation')
  await copy.waitFor()
  await choose(page, 'Ivy', 'Deactivate')
  await press(dialog, 'Deactivate')
  await copy.waitFor({ state: 'detached' })
  await settled(page)
  await choose(page, 'Ivy', 'Activate')
  await page.getByRole('listitem').getByText('no earlier invitation link works; resend the invitation').waitFor()
  await audit(page, 'truth-resend')
}

export const invitationOfKnownUsers = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const [member, gone] = [await hire(call, 'Mia', 'Known'), await hire(call, 'Gus', 'Known')]
  await call(`POST ${sub}/users`, { members: [{ user: member.id }, { user: gone.id }], role: 'user' })
  await call(`POST users/${gone.id}/deactivate`, {})
  const page = await as(d.admin, '/people')
  const dialog = await inviteTo(page, [member.email, gone.email], 'Modeler')
  await dialog.getByText('Already registered; nothing changed').waitFor()
  await dialog.getByText('is deactivated and cannot sign in').waitFor()
  await dialog.getByText('1 of 2 done').waitFor()
  await audit(page, 'truth-known')
}

export const linksOutlastBack = async ({ d, as }) => {
  const page = await as(d.admin)
  await page.getByRole('navigation').getByRole('link', { name: 'Users', exact: true }).click()
  const dialog = await inviteTo(page, ['one@back.example', 'two@back.example'])
  const link = await dialog.getByRole('textbox').first().inputValue()
  await page.goBack()
  const notices = page.getByRole('region', { name: 'Links to send' })
  await notices.getByText(link).waitFor()
  assert.equal(await notices.getByRole('button', { name: 'Copy link' }).count(), 2)
  await audit(page, 'truth-back')
}

export const ownRow = async ({ d, as }) => {
  const page = await as(d.admin, `/people?search=${d.admin.email}`)
  await row(page, d.admin.email).getByRole('button').last().click()
  assert.ok(await page.getByRole('menuitem', { name: /You cannot deactivate yourself/ }).isDisabled())
  await audit(page, 'truth-own-row')
}

export const refusals = async ({ d, as }) => {
  const editor = await caller(d, d.editor)
  await assert.rejects(editor('GET audit'))
  await assert.rejects(editor('GET users'))
  const call = await caller(d, d.admin)
  await until(
    async () => (await call('GET audit?result=refused&action=user.list')).records?.length > 0,
    () => 'the refusal is not recorded',
  )
  const page = await as(d.admin, '/audit?result=refused')
  await row(page, 'tried to read the audit log').waitFor()
  await row(page, 'tried to list the users').waitFor()
  await audit(page, 'truth-refused')
}

export const secretOutlastsBack = async ({ d, as }) => {
  const page = await as(d.editor, '/me?tab=tokens')
  await page.getByRole('link', { name: 'Home', exact: true }).click()
  await page.getByRole('heading', { level: 1, name: 'My account' }).waitFor({ state: 'detached' })
  await page.goBack()
  await page.getByRole('textbox', { name: 'Name' }).fill('script')
  await press(page, 'Create token')
  const secret = await page.locator('[data-secret]').textContent()
  await page.evaluate(() => history.forward()) // the router treats it as it treats Back
  const dialog = page.getByRole('dialog', { name: 'Leave without copying?' })
  await dialog.waitFor()
  await audit(page, 'truth-secret')
  await press(dialog, 'Cancel')
  assert.equal(await page.locator('[data-secret]').textContent(), secret)
  await page.getByRole('tab', { name: 'Profile' }).click()
  await press(dialog, 'Leave')
  await page.locator('[data-secret]').waitFor({ state: 'detached' })
}

export const shareWithAnOutsider = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const sam = await hire(call, 'Sam', 'Sharer')
  await hire(call, 'Oda', 'Outsider')
  await call(`POST ${sub}/users`, { members: [{ user: sam.id }], role: 'user' })
  const { workspace } = await (await caller(d, sam))(`POST ${sub}/workspaces`, { name: 'Sams' })
  const page = await as(sam, `/services/harbour-modeler/workspaces/${workspace.id}`)
  await press(page, 'Share')
  await page.getByRole('dialog').getByRole('textbox', { name: 'Users or groups' }).fill('outsider')
  await page.getByText('ask an owner of the subscription to include them').waitFor()
  await audit(page, 'truth-share')
}
