import assert from 'node:assert/strict'
import { caller, inCompany as world } from './demo.mjs'
import { audit, settled } from './harness.mjs'

export { world }

const button = (within, name) => within.getByRole('button', { name, exact: true })

/** The preview has one line for each person. One short notice follows, which does not move the page, and ends with it. */
export const calm = async ({ d, as }) => {
  const { subscriptionId } = (await (await caller(d, d.owner))('GET workspaces')).workspaces.find((w) => w.name === 'Motor claims')
  const page = await as(d.admin, `/services/${subscriptionId}?tab=workspaces`)
  await page.setViewportSize({ width: 1360, height: 850 })
  const dialog = page.getByRole('dialog')
  const notice = page.locator('.app-hand-over-one, .app-toast')
  const menu = button(page, 'Actions for Motor claims')
  let before
  const open = async () => {
    await settled(page)
    await menu.click()
    before = await menu.boundingBox()
    await page.getByRole('menuitem', { name: 'Share' }).click()
  }
  const save = async (title) => {
    await button(dialog, 'Save changes').click()
    await dialog.waitFor({ state: 'detached' })
    await notice.getByText(title).waitFor()
    await settled(page)
    assert.equal(await notice.count(), 1)
    const { y, height } = await notice.boundingBox()
    assert.ok(height < 130, `the notice is ${height} px high`)
    assert.ok(y + height <= page.viewportSize().height, 'the notice is out of view')
    assert.deepEqual(await menu.boundingBox(), before, 'the notice moved the page')
    await page.evaluate(() => window.scrollTo(0, document.documentElement.scrollHeight))
    const content = await page.locator('.app-page').boundingBox()
    assert.ok(content.y + content.height <= y, 'the notice covers the end of the page')
  }
  const choose = async (name, role) => {
    await dialog.getByLabel(`Role of ${name}`).first().click()
    await page.getByRole('option', { name: new RegExp(`^${role}`) }).click()
  }

  await open()
  await choose('Bjorn Haddad', 'Contributor')
  await button(dialog, 'Remove Carla Okafor').press('Enter')
  await dialog.getByText('Will be removed').waitFor()
  await page.keyboard.press('Enter') // Undo has the focus
  await dialog.getByText('Will be removed').waitFor({ state: 'detached' })
  await page.keyboard.press('Enter')
  await dialog.getByLabel('Users or groups').first().fill('diego')
  await page.getByRole('option', { name: /Diego Vasquez/ }).click()
  await settled(page)
  assert.deepEqual(await dialog.getByRole('group', { name: 'Pending changes' }).locator('p').allTextContents(), [
    'Bjorn Haddad: Editor → Contributor',
    'Carla Okafor: Contributor → Removed',
    'Keeps access to the published diagrams.',
    'Diego Vasquez: Editor (new)',
  ])
  assert.equal(await button(dialog, 'Add').count(), 0)
  assert.ok(
    await dialog.getByRole('list', { name: 'Users with access' }).evaluate((e) => e.scrollHeight <= e.clientHeight),
    'the list clips its rows',
  )
  await audit(page, 'sharing-preview')
  await save('Removed Carla Okafor. Changed Bjorn Haddad to contributor. Added Diego Vasquez as editor.')
  await notice.getByText('Carla Okafor keeps access to the published diagrams.').waitFor()
  await audit(page, 'sharing-notice')

  await page.setViewportSize({ width: 390, height: 600 })
  await open()
  await choose('Bjorn Haddad', 'Editor')
  await save('Changed Bjorn Haddad to editor.')
  await page.getByRole('link', { name: 'Motor claims' }).click()
  await notice.waitFor({ state: 'detached' })
}

/** One save gives different roles, also to users who have to be included first. */
export const differentRoles = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const { id, subscriptionId } = (await (await caller(d, d.owner))('GET workspaces')).workspaces.find((w) => w.name === 'Motor claims')
  const page = await as(d.admin, `/services/${subscriptionId}/workspaces/${id}`)
  const dialog = page.getByRole('dialog')
  await button(page, 'Share').click()
  for (const givenName of ['First', 'Second']) {
    const email = `${givenName.toLowerCase()}@harbour.example`
    await call('POST users', { email, givenName, surname: 'Newcomer' })
    await dialog.getByLabel('Users or groups').first().fill(email)
    await page.getByRole('option', { name: email }).click()
  }
  await dialog.getByLabel('Role of First Newcomer').first().click()
  await page.getByRole('option', { name: /^Contributor/ }).click()
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })
  const { entries } = await call(`GET workspaces/${id}/access`)
  const roleOf = (name) => entries.find((e) => e.works && e.member.name === name)?.role
  assert.equal(roleOf('First Newcomer'), 'contributor')
  assert.equal(roleOf('Second Newcomer'), 'editor')
}
