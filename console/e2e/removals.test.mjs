import assert from 'node:assert/strict'
import { caller, inCompany as world, operator } from './demo.mjs'
import { audit, go } from './harness.mjs'

export { world }

const button = (within, name) => within.getByRole('button', { name, exact: true })

/** team includes new users in Modeler, directly, and the first also through a group. */
async function team(d, surname, givenNames) {
  const call = await caller(d, d.admin)
  const sid = (await call('GET subscriptions')).subscriptions.find((s) => s.service === 'SERVICE_MODELER').id
  await operator(d)(`PATCH operator/subscriptions/${sid}`, { licences: 500 })
  const users = []
  for (const givenName of givenNames) users.push((await call('POST users', { email: `${givenName}.${surname}@subsidiary.acme.example`.toLowerCase(), givenName, surname })).user)
  const { group } = await call('POST groups', { name: `${surname} team`, members: [{ user: users[0].id }] })
  await call(`POST subscriptions/${sid}/users`, { members: [{ group: group.id }, ...users.map((u) => ({ user: u.id }))], role: 'user' })
  return { call, sid, users, group }
}

/** Share takes a pasted list, and says what a removal leaves. */
export const share = async ({ d, as }) => {
  const { call, sid, users, group } = await team(d, 'Lindqvist', ['Annabelle', 'Bo'])
  const { workspace } = await call(`POST subscriptions/${sid}/workspaces`, { name: 'Pasted' })
  const page = await as(d.admin, `/services/${sid}/workspaces/${workspace.id}`)
  const dialog = page.getByRole('dialog')
  await button(page, 'Share').click()
  await dialog.getByRole('textbox').or(dialog.getByRole('combobox')).first().evaluate((field, text) => {
    const clipboardData = new DataTransfer()
    clipboardData.setData('text', text)
    field.dispatchEvent(new ClipboardEvent('paste', { clipboardData, bubbles: true, cancelable: true }))
  }, `Lindqvist, Annabelle <${users[0].email.toUpperCase()}>;\n${users[1].email}\n${d.admin.email}\nnobody@acme.example`)
  await dialog.getByText('no available user has the address: nobody@acme.example').waitFor()
  await dialog.getByText('Bo Lindqvist: editor').waitFor()
  await dialog.getByText('already has this role or a higher one').waitFor()
  await audit(page, 'share-pasted')
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })

  await call(`POST workspaces/${workspace.id}/access`, { changes: [{ member: { group: group.id }, role: 'editor' }] })
  await page.reload()
  await button(page, 'Share').click()
  await button(dialog, 'Remove Annabelle Lindqvist').click()
  await dialog.getByText('as editor through the group “Lindqvist team”').waitFor()
  await audit(page, 'share-remaining')
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })
  await page.getByRole('region', { name: 'Result' }).getByText('Details').click()
  await page.getByRole('region', { name: 'Result' }).getByText('as editor through the group “Lindqvist team”').waitFor()
  await audit(page, 'share-result')

  await button(page, 'Share').click()
  await dialog.getByLabel('Users or groups').first().fill(users[0].email)
  await page.getByRole('option', { name: users[0].email }).click()
  await dialog.getByText('The group “Lindqvist team” also gives the role editor.').waitFor()
}

/** The Users tab finds deactivated users and removes them together. An excess of licenses is shown. */
export const leavers = async ({ d, as }) => {
  const { call, sid, users } = await team(d, 'Quaye', ['Ada', 'Ben', 'Cy', 'Di'])
  for (const u of users) await call(`POST users/${u.id}/deactivate`, {})
  const { subscription } = await call(`GET subscriptions/${sid}`)
  await operator(d)(`PATCH operator/subscriptions/${sid}`, { licences: subscription.licencesUsed })
  await call(`POST users/${users[3].id}/activate`, {})

  const page = await as(d.admin, `/services/${sid}?tab=users&search=quaye&state=USER_STATE_DEACTIVATED`)
  const dialog = page.getByRole('dialog')
  await page.getByText('is 1 license over its limit').waitFor()
  await page.getByRole('checkbox').first().check()
  await audit(page, 'users-selected')
  await button(page, 'Remove selected').click()
  const names = (group) => dialog.getByRole('group', { name: group }).getByText(/^\w+ Quaye$/).allTextContents()
  await dialog.getByText('2 users will lose all access').waitFor()
  assert.deepEqual([await names('will lose all access'), await names('will keep access')], [['Ben Quaye', 'Cy Quaye'], ['Ada Quaye']])
  await dialog.getByText('through the group “Quaye team”').waitFor()
  await audit(page, 'users-remove')
  await button(dialog, 'Remove').click()
  await dialog.getByText('Removed 3 of 3').waitFor()
  await dialog.getByText('1 user kept access').waitFor()
  assert.deepEqual([await names('lost all access'), await names('kept access')], [['Ben Quaye', 'Cy Quaye'], ['Ada Quaye']])
  await audit(page, 'users-removed')
  const left = await call(`GET subscriptions/${sid}/users?search=quaye&indirect=true`)
  assert.deepEqual(left.users.map((u) => u.member.name), ['Ada Quaye', 'Di Quaye', 'Quaye team'])
}

/** Removals on the Administrators page and on a user's page report the access that remains. */
export const remaining = async ({ d, as }) => {
  const { call, sid, users: [user], group } = await team(d, 'Moreau', ['Elise'])
  const { workspace } = await call(`POST subscriptions/${sid}/workspaces`, { name: 'Shared twice' })
  await call(`POST workspaces/${workspace.id}/access`, { changes: [{ member: { user: user.id }, role: 'contributor' }] })
  await call(`POST workspaces/${workspace.id}/access`, { changes: [{ member: { group: group.id }, role: 'editor' }] })
  await call(`PATCH subscriptions/${sid}/users`, { member: { user: user.id }, role: 'viewer' })
  await call('POST administrators', { userId: user.id })

  const page = await as(d.admin, '/administrators')
  const dialog = page.getByRole('dialog')
  const result = page.getByRole('region', { name: 'Result' })
  await button(page, 'Actions for Elise Moreau').click()
  await page.getByRole('menuitem', { name: 'Remove as administrator' }).click()
  await button(dialog, 'Remove as administrator').click()
  await dialog.waitFor({ state: 'detached' })
  await result.getByText('loses access as company administrator').waitFor()
  await result.getByText('keeps access to all workspaces as viewer').waitFor()
  await audit(page, 'administrators-result')

  await go(page, `/people/${user.id}?tab=groups`)
  await button(page, 'Actions for Moreau team').click()
  await page.getByRole('menuitem', { name: 'Remove from group' }).click()
  await button(dialog, 'Remove from group').click()
  await dialog.waitFor({ state: 'detached' })
  await result.getByText('loses access to the model “Shared twice” as editor, but is still contributor').waitFor()
  await audit(page, 'user-result')
}

/** The Users tab shows the roles that an import has retained, and removes them. */
export const retained = async ({ d, as }) => {
  const { call, sid, group } = await team(d, 'Okafor', ['Ngozi'])
  const { user } = await call('POST users', { email: 'tove@acme.example', givenName: 'Tove', surname: 'Dahl', jobTitle: 'Surveyor' })
  const { jobTitles } = await call('GET job-titles?search=Surveyor')
  await call(`POST groups/${group.id}/members`, { add: [{ jobTitle: jobTitles[0].id }] })
  const { workspace } = await call(`POST subscriptions/${sid}/workspaces`, { name: 'Surveys' })
  await call(`POST workspaces/${workspace.id}/access`, { changes: [{ member: { user: user.id }, role: 'editor' }] })
  await call('POST users:import', { csv: `email,job_title\n${user.email},`, update: true })

  const page = await as(d.admin, `/services/${sid}?tab=users`)
  await button(page, 'Show retained roles').click()
  await page.getByText('Editor of “Surveys”').waitFor()
  await audit(page, 'users-retained')
  await button(page, 'Actions for Tove Dahl').click()
  await page.getByRole('menuitem', { name: 'Remove roles' }).click()
  await page.getByRole('dialog').getByText('The roles will not be restored').waitFor()
  await button(page.getByRole('dialog'), 'Remove').click()
  await page.getByText('No roles are retained').waitFor()
}

/** Share lowers a retained role without including its holder, and restores retained roles only on request. */
export const returning = async ({ d, as, browser }) => {
  const { call, sid, group } = await team(d, 'Varga', ['Ilka'])
  const { user } = await call('POST users', { email: 'rune@acme.example', givenName: 'Rune', surname: 'Moe', jobTitle: 'Actuary' })
  const { jobTitles } = await call('GET job-titles?search=Actuary')
  await call(`POST groups/${group.id}/members`, { add: [{ jobTitle: jobTitles[0].id }] })
  const ids = {}
  for (const name of ['Payroll', 'Canteen']) {
    ids[name] = (await call(`POST subscriptions/${sid}/workspaces`, { name })).workspace.id
    await call(`POST workspaces/${ids[name]}/access`, { changes: [{ member: { user: user.id }, role: 'owner' }] })
  }
  await call('POST users:import', { csv: `email,job_title\n${user.email},`, update: true })
  const entry = async (name) => (await call(`GET workspaces/${ids[name]}/access`)).entries.find((e) => e.member.user === user.id)

  const page = await as(d.admin, `/services/${sid}?tab=users`)
  await page.setViewportSize({ width: 1360, height: 850 })
  const dialog = page.getByRole('dialog')
  const pick = async () => {
    await dialog.getByLabel('Users or groups').first().fill(user.email)
    await page.getByRole('option', { name: user.email }).click()
  }
  const lower = async (name, role) => {
    await dialog.getByLabel(`Role of ${name}`).first().click()
    await page.getByRole('option', { name: new RegExp(`^${role}`) }).click()
  }
  await page.getByRole('button', { name: /^Include/ }).click()
  await pick()
  await dialog.getByText('2 retained roles are permanently deleted').waitFor()
  await audit(page, 'include-returning')
  await button(dialog, 'Cancel').click()

  await go(page, `/groups/${group.id}`)
  await button(page, 'Add members').click()
  await dialog.getByLabel('Members').first().fill(user.email)
  await page.getByRole('option', { name: user.email }).click()
  await dialog.getByText('2 retained roles are permanently deleted').waitFor()
  await audit(page, 'members-returning')
  await button(dialog, 'Cancel').click()

  await go(page, `/people/${user.id}`)
  await button(page, 'Edit').click()
  await dialog.getByLabel('Job title').fill('Actuary')
  await dialog.getByText('2 retained roles are permanently deleted').waitFor()
  await audit(page, 'title-returning')
  await dialog.getByLabel('Restore retained roles').check()
  await dialog.getByText('2 retained roles are restored').waitFor()
  await button(dialog, 'Cancel').click()

  await go(page, `/services/${sid}/workspaces/${ids.Canteen}`)
  await button(page, 'Share').click()
  await lower('Rune Moe', 'Editor')
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })
  assert.equal((await entry('Canteen')).role, 'editor')
  assert.ok(!(await entry('Canteen')).works)

  await button(page, 'Share').click()
  await pick()
  await dialog.getByText('permanently deleted for Rune Moe: owner of the model “Payroll”').waitFor()
  await audit(page, 'share-returning')
  await dialog.getByLabel('Restore retained roles').check()
  await dialog.getByText('restored for Rune Moe: owner of the model “Payroll”').waitFor()
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })
  assert.ok((await entry('Payroll')).works)

  await go(page, `/services/${sid}/workspaces/${ids.Payroll}`)
  await button(page, 'Share').click()
  await lower('Rune Moe', 'Editor')
  await lower((await call('GET me')).person.givenName, 'Editor')
  await dialog.getByText('Blocked:').waitFor()
  await audit(page, 'share-blocked')
  await button(dialog, 'Cancel').click()

  browser.expect(/403 .*\/portal\/v1\/(subscriptions|workspaces)\//) // the open model may be read again
  await operator(d)(`POST operator/subscriptions/${sid}/end`, {})
  try {
    await go(page, '/')
    await page.getByRole('link', { name: 'Lower or remove roles' }).click()
    await page.getByRole('row').nth(1).waitFor()
    await audit(page, 'ended-users')
    await page.getByRole('tab', { name: 'Models' }).click()
    await page.getByRole('row', { name: /Canteen/ }).first().getByRole('button').click()
    await page.getByRole('menuitem', { name: 'Lower or remove roles' }).click()
    await lower('Rune Moe', 'Contributor')
    await audit(page, 'ended-share')
    await button(dialog, 'Save changes').click()
    await dialog.waitFor({ state: 'detached' })
    assert.equal((await entry('Canteen')).role, 'contributor')
  } finally {
    await operator(d)(`POST operator/subscriptions/${sid}/resume`, {})
  }
}
