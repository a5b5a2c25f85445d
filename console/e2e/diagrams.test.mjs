import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { caller, inCompany } from './demo.mjs'
import { audit, go, show } from './harness.mjs'

export const world = (all) => inCompany(all, { history: true })

const button = (within, name) => within.getByRole('button', { name, exact: true })

async function motorClaims(d) {
  const call = await caller(d, d.owner)
  const model = (await call('GET workspaces')).workspaces.find((w) => w.name === 'Motor claims')
  return { call, model, at: `/services/${model.subscriptionId}/workspaces/${model.id}` }
}

async function downloaded(page, click) {
  const [file] = await Promise.all([page.waitForEvent('download'), click()])
  return readFileSync(await file.path(), 'utf8')
}

/** Last week's access has an address, and a report. */
export const lastWeek = async ({ d, as }) => {
  const { at } = await motorClaims(d)
  const page = await as(d.admin, `${at}?tab=access`)
  await show(page, 'Permissions')
  await page.getByText('History is available from').waitFor()
  const now = await downloaded(page, () => button(page, 'Export CSV').click())
  assert.match(now, /contributor through/)

  const day = new Date(Date.now() - 8 * 86_400_000).toISOString().slice(0, 10)
  await page.getByLabel('As of', { exact: true }).fill(day)
  await button(page, 'Apply').click()
  await page.waitForURL((url) => url.searchParams.get('at') === day)
  await page.reload()
  await page.getByText('Showing access as of').waitFor()
  await audit(page, 'access-last-week')
  const then = await downloaded(page, () => button(page, 'Export CSV').click())
  assert.ok(then.split('\n')[1].startsWith(day) && then.includes(d.editor.email), then)
  assert.doesNotMatch(then, /contributor through/, 'the team got its role today')

  const since = await page.getByText('History is available from').locator('time').getAttribute('datetime')
  await go(page, `${at}?tab=access&at=${since}`)
  await page.getByRole('table', { name: 'Permissions' }).waitFor()
}

/** An editor sets an audience, opens the diagram from Home, and learns that only owners change what is published. */
export const publishing = async ({ d, as }) => {
  const { call, model, at } = await motorClaims(d)
  const { diagram } = await call(`POST workspaces/${model.id}/diagrams`, { name: 'Audit trail', content: 'Check the trail' })
  const page = await as(d.editor, `${at}?tab=diagrams`)
  const entry = (name) => page.getByRole('menuitem', { name })
  await button(page, 'Actions for Audit trail').click()
  assert.equal(await downloaded(page, () => entry('Download').click()), 'Check the trail')
  await button(page, 'Actions for Audit trail').click()
  await entry('Set audience').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Users or groups').first().fill(d.editor.email)
  await page.getByRole('option', { name: d.editor.email }).click()
  await audit(page, 'audience')
  await button(dialog, 'Save').click()
  await dialog.waitFor({ state: 'detached' })

  await call(`POST diagrams/${diagram.id}/publish`, {})
  await call(`PATCH subscriptions/${model.subscriptionId}/switches`, { publishOpen: false })
  await page.reload()
  await page.getByRole('note').getByText('Only owners can change or delete').waitFor()
  await audit(page, 'diagrams-restricted')
  await button(page, 'Actions for Audit trail').click()
  await entry('Comments').waitFor()
  assert.equal(await entry('Delete').count(), 0)
  assert.equal(await entry('Set audience').count(), 0)

  await go(page, '/')
  const link = page.getByRole('region', { name: 'My processes' }).getByRole('link', { name: 'Audit trail' })
  await link.waitFor()
  await audit(page, 'home-processes')
  await link.click()
  await page.getByText('Only owners can change a published diagram').waitFor()
  assert.equal(page.url(), `${d.modeler}/diagrams/${diagram.id}`)
  assert.equal(await button(page, 'Check out to edit').count(), 0)
  await page.locator('main[aria-busy=true]').waitFor({ state: 'detached' })
  await audit(page, 'modeler-restricted')

  const owner = await as(d.owner, at)
  await button(owner, 'Share').click()
  await owner.getByRole('dialog').getByText('cannot publish or change published diagrams').first().waitFor()
}

/** The palette finds a service. */
export const palette = async ({ d, as }) => {
  const page = await as(d.admin)
  await page.keyboard.press('Control+k')
  await page.keyboard.type('insights')
  await page.getByRole('dialog').getByText('Business Insights').click()
  await page.getByRole('heading', { level: 1, name: 'Business Insights' }).waitFor()
}

/** Deleting by filter waits until the typed filter is the applied one, and a phone shows several rows. */
export const relationships = async ({ d, as }) => {
  const reader = { object: { objectType: 'group', objectId: 'auditors' }, optionalRelation: 'member' }
  const updates = ['q1', 'q2', 'q3', 'q4'].map((objectId) => ({ operation: 'OPERATION_TOUCH', relationship: { resource: { objectType: 'report', objectId }, relation: 'reader', subject: reader } }))
  const written = await fetch(`${d.base}/v1/relationships/write`, { method: 'POST', headers: { Authorization: `Bearer ${d.key}`, 'Content-Type': 'application/json' }, body: JSON.stringify({ updates }) })
  assert.ok(written.ok, await written.text())
  const page = await as(d.admin, '/workbench/relationships?filter=report')
  const bulk = button(page, 'Delete all matching')
  const filter = page.getByRole('searchbox')
  await bulk.waitFor()
  await filter.fill('report#reader')
  assert.ok(await bulk.isDisabled())
  await filter.fill('report')
  assert.ok(await bulk.isEnabled())

  await audit(page, 'relationships-rows')
  await page.setViewportSize({ width: 390, height: 844 })
  await page.waitForFunction(() => document.querySelector('.dt-narrow [data-index="2"]')?.getBoundingClientRect().top < window.innerHeight)
  await button(page, 'More').click()
  await page.getByRole('menuitem', { name: 'Export' }).click()
  await page.getByRole('dialog').waitFor()
}

/** checkIn: an editor returns a diagram that they may no longer save, and a forced check-in frees one for everybody. */
export const checkIn = async ({ d, as }) => {
  const { call, model, at } = await motorClaims(d)
  const editor = await caller(d, d.editor)
  const { diagram } = await call(`POST workspaces/${model.id}/diagrams`, { name: 'Held', content: '- Hold' })
  const holder = async () => (await call(`GET diagrams/${diagram.id}`)).diagram.checkedOutBy
  const choose = async (who, action) => {
    const page = await as(who, `${at}?tab=diagrams`)
    await page.setViewportSize({ width: 1360, height: 860 })
    await button(page, 'Actions for Held').click()
    await page.getByRole('menuitem', { name: action, exact: true }).click()
    return page
  }
  await editor(`POST diagrams/${diagram.id}/check-out`, {})
  const owner = await choose(d.owner, 'Force check-in')
  await audit(owner, 'force-check-in')
  await button(owner.getByRole('dialog'), 'Force check-in').click()
  await owner.getByRole('dialog').waitFor({ state: 'detached' })
  assert.ok(!(await holder()))

  await editor(`POST diagrams/${diagram.id}/check-out`, {})
  await call(`POST diagrams/${diagram.id}/publish`, {})
  await call(`PATCH subscriptions/${model.subscriptionId}/switches`, { publishOpen: false })
  try {
    await (await choose(d.editor, 'Check in')).getByText('Held: check in').first().waitFor()
    assert.ok(!(await holder()))
    const log = await as(d.admin, '/audit')
    await log.getByText('turned “Editors may publish” off').first().waitFor()
  } finally {
    await call(`PATCH subscriptions/${model.subscriptionId}/switches`, { publishOpen: true })
  }
}
