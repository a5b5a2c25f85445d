import assert from 'node:assert/strict'
import { caller, inCompany as world } from './demo.mjs'
import { audit, settled, shot } from './harness.mjs'

export { world }

/** workspaces: home, a service, a workspace, and what each may do there. */
export const workspaces = async ({ d, as }) => {
  const page = await as(d.admin)
  await page.getByRole('heading', { level: 1, name: 'Home' }).waitFor()
  await page.getByRole('main').getByRole('link', { name: 'Modeler', exact: true }).waitFor()
  await audit(page, 'home')

  await page.getByRole('main').getByRole('link', { name: 'Modeler', exact: true }).click()
  await page.getByRole('heading', { level: 1, name: 'Modeler' }).waitFor()
  await page.getByText('Motor claims').first().waitFor()
  await audit(page, 'workspaces')
  await page.getByRole('tab', { name: 'Users' }).click()
  await page.getByText('Lena Vogt').first().waitFor()
  await audit(page, 'service-users')
  await page.getByRole('button', { name: 'Include users' }).click()
  await page.getByRole('dialog').waitFor()
  await audit(page, 'include')
  await page.keyboard.press('Escape')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await page.getByRole('tab', { name: 'Settings' }).click()
  await page.getByLabel('Editors may share').waitFor()
  await audit(page, 'service-settings')

  await page.getByRole('tab', { name: 'Models' }).click()
  await page.getByText('Motor claims').first().waitFor()
  await page.getByRole('button', { name: 'Create model' }).click()
  await page.getByRole('dialog').getByLabel('Name').fill('<img src=x onerror=alert(1)>')
  await page.getByRole('dialog').getByRole('button', { name: 'Create model' }).click()
  await page.getByRole('row', { name: /onerror/ }).waitFor()

  await settled(page)
  await page.getByRole('row', { name: /Motor claims/ }).focus()
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { level: 1, name: 'Motor claims' }).waitFor()
  await audit(page, 'workspace')
  await page.getByRole('tab', { name: 'Diagrams' }).click()
  await page.getByText('Intake').first().waitFor()
  await audit(page, 'diagrams')

  // What somebody may do on each diagram, what each may do on one, and why.
  await page.getByRole('button', { name: 'Permissions' }).click()
  const rights = page.getByRole('dialog', { name: 'Permissions' })
  await rights.getByRole('textbox', { name: 'User' }).fill('lena')
  await page.getByRole('option', { name: /Lena Vogt/ }).waitFor()
  await page.keyboard.press('Enter')
  await rights.getByRole('row', { name: /Intake/ }).waitFor()
  await audit(page, 'matrix')
  await page.keyboard.press('Escape')
  await page.getByRole('button', { name: 'Actions for Intake' }).click()
  await page.getByRole('menuitem', { name: 'Permissions' }).click()
  await page.getByRole('dialog', { name: 'Permissions: Intake' }).getByRole('button', { name: 'Lena Vogt, Save: no' }).click()
  await page.getByRole('link', { name: 'Open in Check' }).click()
  await page.getByRole('heading', { level: 1, name: 'Check' }).waitFor()
  await page.getByText('Not granted').first().waitFor()
  await page.goBack()
  await page.getByText('Intake').first().waitFor()
  await page.getByRole('tab', { name: 'Activity' }).click()
  await page.getByText('made Lena Vogt editor', { exact: false }).first().waitFor()
  await audit(page, 'activity')
}

/** sharing: the dialog by keyboard alone, with what it replaces. */
export const sharing = async ({ d, as }) => {
  const page = await as(d.owner)
  const mine = page.getByRole('region', { name: 'My workspaces' }).getByRole('link')
  const second = await mine.nth(1).textContent()
  await mine.nth(1).click()
  await page.getByRole('heading', { level: 1, name: second }).waitFor()
  await page.getByRole('navigation').getByRole('link', { name: 'Home' }).click()
  await mine.first().getByText(second).waitFor() // it was opened last
  await page.getByRole('main').getByRole('link', { name: 'Motor claims' }).first().click()
  await page.getByRole('heading', { level: 1, name: 'Motor claims' }).waitFor()
  await page.getByRole('button', { name: 'Share', exact: true }).focus()
  await page.keyboard.press('Enter')
  const dialog = page.getByRole('dialog', { name: 'Share Motor claims' })
  await dialog.getByText('Users with access').waitFor()
  await audit(page, 'share')
  await dialog.getByRole('textbox', { name: 'Users or groups' }).focus()
  await page.keyboard.type('diego')
  await page.getByRole('option', { name: /Diego/ }).first().waitFor()
  await page.keyboard.press('Enter') // the first who fits
  await dialog.getByText('Pending changes').waitFor()
  await shot(page, 'share-pending')
  await dialog.getByRole('button', { name: 'Save changes' }).focus()
  await page.keyboard.press('Enter')
  await dialog.waitFor({ state: 'detached' })
  await page.getByRole('tab', { name: 'Access' }).click()
  await page.getByRole('group', { name: 'Access graph' }).getByRole('button', { name: /Diego/ }).waitFor()
}

/** live: an open page shows what others change, and all windows of a browser share one stream. */
export const live = async ({ d, as }) => {
  const call = await caller(d, d.owner)
  const { id } = (await call('GET workspaces')).workspaces.find((w) => w.name === 'Motor claims')
  const { member } = (await call(`GET workspaces/${id}/access`)).entries.find((e) => e.member.name === 'Lena Vogt')
  const give = (role, presentRole) => call(`POST workspaces/${id}/access`, { changes: [{ member: { user: member.user }, role, presentRole }] })
  const first = await as(d.editor)
  const second = await first.context().newPage()
  let streams = 0
  second.on('request', (r) => { if (r.url().includes('/portal/v1/changes')) streams++ })
  await second.goto('/console/')
  const shows = (role) => Promise.all([first, second].map((p) => p.getByRole('region', { name: 'My workspaces' }).getByText(`Modeler, ${role}`).first().waitFor()))
  await shows('editor')
  await give('contributor', 'editor')
  await shows('contributor')
  await give('editor', 'contributor')
  await shows('editor')
  assert.equal(streams, 0, 'the second window listens by itself')

  // So does a person who reads the schema, when a program writes another one; the page does not ask for it.
  const engineer = await as(d.admin, '/workbench/schema')
  const outline = engineer.getByRole('navigation', { name: 'Outline' })
  await outline.getByRole('button', { name: 'definition model' }).waitFor()
  const asAProgram = async (path, body) => (await fetch(d.base + path, { method: 'POST', headers: { Authorization: 'Bearer ' + d.key }, body: JSON.stringify(body) })).json()
  const { schemaText } = await asAProgram('/pemba/v1/schema/text', {})
  await asAProgram('/v1/schema/write', { schema: schemaText + '\ndefinition moon {}\n' })
  await outline.getByRole('button', { name: 'definition moon' }).waitFor()
}
