import assert from 'node:assert/strict'
import { caller, inCompany, operator } from './demo.mjs'
import { audit, settled } from './harness.mjs'

export const world = (all) => inCompany(all, { history: true })

/** attention: the demo's company has a past, and the models that it left without an owner get one. */
export const attention = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  assert.ok((await call('GET activity')).signIns.filter(Boolean).length > 15, 'people signed in on most days')
  assert.equal((await call('GET users')).users.length, 24)
  assert.equal((await call('GET users?state=USER_STATE_INVITED')).users.length, 2)
  const page = await as(d.admin)
  const needs = page.getByRole('region', { name: 'Needs attention' }).getByRole('listitem')
  for (const text of [/1 user has not accepted/, /Business Insights/]) await needs.getByText(text).waitFor()
  await needs.filter({ hasText: '2 models' }).getByRole('link').click()
  await page.getByRole('checkbox', { name: 'Select Travel claims' }).check()
  await page.getByRole('button', { name: 'Assign owner to 1 model' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByRole('listitem').getByText('Travel claims').waitFor()
  await dialog.getByRole('textbox', { name: 'New owner' }).fill('lena')
  await page.getByRole('option', { name: /Lena Vogt/ }).click()
  await audit(page, 'set-owner-chosen')
  await dialog.getByRole('button', { name: 'Assign owner' }).click()
  await dialog.waitFor({ state: 'detached' })
  await page.getByText('Lena Vogt now owns Travel claims').first().waitFor()
  await page.getByRole('button', { name: 'Assign owner' }).click() // to all that are left
  await dialog.getByRole('listitem').getByText('Liability claims').waitFor()
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  await page.getByText('All', { exact: true }).click()
  await page.getByRole('row', { name: /Travel claims/ }).getByText('Lena Vogt', { exact: true }).waitFor() // and not the one who left
  const { workspaces } = await call('GET subscriptions/harbour-modeler/workspaces?onlyInactiveOwners=true')
  assert.deepEqual(workspaces.map((w) => w.name), ['Liability claims'])
}

/** many: a pasted list is invited with service, role and group; for whom there is no licence it is tried again. */
export const many = async ({ d, browser, as }) => {
  browser.expect(/400 .*\/users:create\)/)
  const call = await caller(d, d.admin)
  const { licencesUsed } = (await call('GET subscriptions/harbour-ai')).subscription
  const buy = (more) => operator(d)('PATCH operator/subscriptions/harbour-ai', { licences: licencesUsed + more })
  await buy(3)
  const { group } = await call('POST groups', { name: 'Pilots' })
  const page = await as(d.admin, '/people?search=new.example')
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await page.getByRole('button', { name: 'Invite', exact: true }).click()
  const dialog = page.getByRole('dialog', { name: 'Invite users' })
  const pasted = `ada.min@new.example; Holm, Ben <ben@new.example>\n${d.editor.email.toUpperCase()}, cai@new`
  await dialog.getByLabel('Email addresses').fill(pasted)
  await dialog.getByLabel('Service').selectOption('Artificial Intelligence')
  await dialog.getByLabel('Role').selectOption('Viewer')
  await dialog.getByRole('textbox', { name: 'Groups' }).fill('pil')
  await page.getByRole('option', { name: /Pilots/ }).click()
  await page.keyboard.press('Control+Enter')
  await dialog.getByRole('alert').getByText('No email address in “cai@new”').waitFor()
  await audit(page, 'invite-many')
  await dialog.getByLabel('Email addresses').fill(pasted + '.example')
  await dialog.getByRole('button', { name: 'Invite 4 users' }).click()

  const row = (name) => dialog.getByRole('listitem').filter({ hasText: name })
  await row('cai@').getByText(/licen[cs]es/).waitFor()
  await row('Lena Vogt').getByText('Already registered; access added').waitFor()
  await settled(page)
  await audit(page, 'invite-links')
  assert.equal((await call('GET users?search=cai@new')).users.length, 0)
  await buy(4)
  await dialog.getByRole('button', { name: 'Retry for 1 user' }).click()
  await dialog.getByRole('button', { name: 'Invite 1 user' }).click()
  await dialog.getByText('4 of 4 done').waitFor()
  const copied = (button) => button.click().then(() => page.evaluate(() => navigator.clipboard.readText()))
  assert.match(await copied(dialog.getByRole('button', { name: 'Copy all links' })), /^(\S+@new\.example\thttp\S+\n?){3}$/)
  const link = await copied(row('Ben Holm').getByRole('button', { name: 'Copy link' }))
  assert.equal((await call('POST links/inspect', { token: link.split('/').at(-1) })).email, 'ben@new.example')
  const { users } = await call('GET subscriptions/harbour-ai/users?search=new.example')
  assert.deepEqual(users.map((u) => [u.member.name, u.role]), [['Ada Min', 'viewer'], ['Ben Holm', 'viewer'], ['Cai', 'viewer']])
  assert.equal((await call(`GET groups/${group.id}`)).members.length, 4)
}
