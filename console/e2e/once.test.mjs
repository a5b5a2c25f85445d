// A double click, and a retry after a lost response, write once. A deliberate second action writes again.
import assert from 'node:assert/strict'
import { caller, company } from './demo.mjs'
import { audit, go, scenario, settled } from './harness.mjs'

const button = (within, name) => within.getByRole('button', { name, exact: true }).last()

/** doubleClick is that of a slow computer, where the second click comes before the page has reacted to the first. */
async function doubleClick(page, target) {
  await target.click({ trial: true })
  const devTools = await page.context().newCDPSession(page)
  await devTools.send('Emulation.setCPUThrottlingRate', { rate: 6 })
  await target.dblclick()
  await devTools.send('Emulation.setCPUThrottlingRate', { rate: 1 })
}

/** submitTwice leaves the page no time at all between two clicks. */
async function submitTwice(_, target) {
  await target.click({ trial: true })
  await target.evaluate((element) => {
    element.click()
    element.click()
  })
}

/** retry clicks again after the server has applied a write whose response the page never saw. */
async function retry(page, target, meanwhile) {
  await page.evaluate(() => {
    const real = window.fetch
    window.fetch = async (path, init) => {
      const answer = await real(path, init)
      if (!init?.headers?.['Idempotency-Key']) return answer
      window.fetch = real
      throw new TypeError('Failed to fetch')
    }
  })
  await target.click()
  await page.getByRole('dialog').getByText('The server cannot be reached').waitFor()
  await meanwhile?.()
  await target.click()
}

export const models = () =>
  company(async ({ d, as }) => {
    const call = await caller(d, d.owner)
    const all = async () => (await call('GET workspaces')).workspaces
    const page = await as(d.owner, `/services/${(await all())[0].subscriptionId}`)
    await page.getByRole('tab', { name: 'Models' }).click()
    const dialog = page.getByRole('dialog')
    for (const [i, send] of [doubleClick, submitTwice, retry].entries()) {
      await button(page, 'Create model').click()
      await dialog.getByLabel('Name').fill('Twin')
      if (i === 1) {
        await dialog.getByText('Another model has this name').waitFor()
        await audit(page, 'model-same-name')
      }
      await send(page, button(dialog, 'Create model'))
      await dialog.waitFor({ state: 'hidden' })
      await settled(page)
      assert.equal((await all()).filter((w) => w.name === 'Twin').length, i + 1, send.name)
    }
  })

/** The retry of Add user reports the first call, and shows a link that works. */
export const users = () =>
  company(async ({ d, as }) => {
    const page = await as(d.admin)
    await page.setViewportSize({ width: 1360, height: 860 })
    const dialog = page.getByRole('dialog')
    for (const [name, path, open, send] of [
      ['ada', '/people', 'Add', 'Add'],
      ['bo', '/services/harbour-modeler?tab=users', 'Create user', 'Create user'],
    ]) {
      await go(page, path)
      await button(page, open).click()
      await dialog.getByLabel('Given name').fill(name)
      await dialog.getByLabel(/^Email/).fill(name + '@harbour.example')
      await retry(page, button(dialog, send), async () => {
        await page.waitForTimeout(400) // the address is looked up after a pause
        await settled(page)
        assert.equal(await dialog.locator('[aria-invalid=true]').count(), 0, 'the address is reported as taken')
        await audit(page, 'lost-response-' + name)
      })
      const token = (await page.getByText(/pemba_link_/).innerText()).split('/').pop()
      assert.equal((await (await caller(d, d.admin))('POST links/inspect', { token })).email, name + '@harbour.example')
    }
  })

export const stores = () =>
  scenario([], async ({ page, server }) => {
    const dialog = page.getByRole('dialog')
    for (const [i, send] of [doubleClick, retry].entries()) {
      await go(page, '/workbench/stores')
      await button(page, 'Create store').click()
      await dialog.getByLabel('Name').fill('wiki')
      await send(page, dialog.locator('[type=submit]'))
      await page.getByText('This store has no model yet').waitFor()
      assert.equal((await server.api('/stores')).stores.length, i + 1, send.name)
    }
  })

export const deletes = () =>
  scenario([], async ({ page, server }) => {
    await server.api('/v1/schema/write', { schema: 'definition user {}\ndefinition doc {\n  relation viewer: user\n}' })
    const dialog = page.getByRole('dialog')
    const names = ['ann', 'bo']
    const updates = names.map((objectId) => ({
      operation: 'OPERATION_TOUCH',
      relationship: {
        resource: { objectType: 'doc', objectId: 'plan' },
        relation: 'viewer',
        subject: { object: { objectType: 'user', objectId } },
      },
    }))
    await server.api('/v1/relationships/write', { updates })
    let writes = 0
    page.on('request', (r) => {
      if (r.url().endsWith('/v1/relationships/write')) writes++
    })
    for (const [i, send] of [doubleClick, submitTwice].entries()) {
      await go(page, '/workbench/relationships?filter=doc', 'Relationships')
      for (const name of names) await page.getByRole('checkbox', { name: `Select doc:plan#viewer@user:${name}` }).click()
      await button(page, 'Delete 2 selected').click()
      await dialog.getByText('2 relationships would be deleted.').waitFor()
      await send(page, button(dialog, 'Delete'))
      await button(page, 'Undo').click()
      await dialog.getByText('2 relationships will be restored.').waitFor()
      await send(page, button(dialog, 'Undo'))
      await dialog.getByText('Changes undone').waitFor()
      assert.equal(writes, i + 1, send.name)
    }
  })
