// Selecting rows, and actions on them, in every list that has a selection.
import assert from 'node:assert/strict'
import { caller, inCompany as world } from './demo.mjs'
import { audit, go, scenario, settled, until } from './harness.mjs'

export { world }

const desktop = { width: 1360, height: 860 }
const phone = { width: 390, height: 844 }
const button = (within, name) => within.getByRole('button', { name, exact: true })
const barOf = (page) => page.getByRole('region', { name: /^Selected (users|rows)$/ })
const rowsOf = (page) => page.locator('.dt-body [role=row]')
const tops = (page) => rowsOf(page).evaluateAll((rows) => rows.slice(0, 3).map((r) => r.getBoundingClientRect().top))
const focused = (locator) =>
  until(
    () => locator.evaluate((e) => e === document.activeElement),
    () => `${locator} does not have the focus`,
  )

/** steadyList selects and deselects a row, which moves none, and scrolls the last row clear of the bar. */
async function steadyList(page, name) {
  for (const viewport of [desktop, phone]) {
    await page.setViewportSize(viewport)
    await page.reload()
    const first = rowsOf(page).first().getByRole('checkbox')
    await first.scrollIntoViewIfNeeded()
    await settled(page)
    const before = await tops(page)
    await first.check()
    await barOf(page).getByText('1 selected', { exact: true }).waitFor()
    await settled(page)
    assert.deepEqual(await tops(page), before, `${name}: selecting moves the rows at ${viewport.width} px`)
    if (viewport === desktop) await audit(page, `selection-${name}`)

    await until(
      async () => {
        await page.locator('.dt-scroll').evaluate((e) => e.scrollTo(0, e.scrollHeight))
        await page.evaluate(() => window.scrollTo(0, document.documentElement.scrollHeight))
        await settled(page)
        const last = await rowsOf(page).last().boundingBox()
        return last.y + last.height <= (await barOf(page).boundingBox()).y
      },
      () => `${name}: the bar covers the last row at ${viewport.width} px`,
    )
    const end = await rowsOf(page).last().boundingBox()
    await button(barOf(page), 'Clear selection').click()
    await settled(page)
    assert.deepEqual(await rowsOf(page).last().boundingBox(), end, `${name}: deselecting moves the rows at ${viewport.width} px`)
    await focused(page.locator('.dt-scroll'))
  }
}

export const steadyPortal = async ({ d, as }) => {
  const page = await as(d.admin, '/people')
  await steadyList(page, 'people')
  for (const tab of ['users', 'workspaces']) {
    await go(page, `/services/harbour-modeler?tab=${tab}`)
    await steadyList(page, tab)
  }
}

export const steadyWorkbench = () =>
  scenario([], async ({ server, page }) => {
    await server.api('/v1/schema/write', { schema: 'definition user {}\ndefinition doc {\n relation viewer: user\n}' })
    for (let i = 0; i < 25; i++) {
      const subject = { object: { objectType: 'user', objectId: `u${i}` } }
      const relationship = { resource: { objectType: 'doc', objectId: 'plan' }, relation: 'viewer', subject }
      await server.api('/v1/relationships/write', { updates: [{ operation: 'OPERATION_TOUCH', relationship }] })
    }
    await go(page, '/workbench/changes')
    await steadyList(page, 'changes')
    await go(page, '/workbench/relationships?filter=doc')
    await steadyList(page, 'relationships')

    await page.setViewportSize(desktop)
    await page.reload()
    const dialog = page.getByRole('dialog')
    await page.getByRole('checkbox', { name: 'Select all visible rows' }).check()
    await button(page, 'Delete 25 selected').click()
    await dialog.getByText('25 relationships would be deleted.').waitFor()
    await dialog.getByText('20 more').click()
    await dialog.getByText('doc:plan#viewer@user:u9').waitFor()
    await dialog.getByText('20 more').click()
    await audit(page, 'selection-delete')
    await button(dialog, 'Delete').click()
    await page.getByRole('alert').getByText('doc:plan#viewer@user:u0').waitFor()
    await audit(page, 'selection-deleted')
  })

/** Users whom the search hides are named before and after, and the keyboard keeps its place. */
export const hidden = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const names = ['<img src=x>', 'אביגיל', 'W'.repeat(60), 'Bea', 'Cai']
  for (const [i, givenName] of names.entries()) await call('POST users', { email: `temp${i}@harbour.example`, givenName, surname: 'Temp' })
  const page = await as(d.admin, '/people?search=temp')
  await page.setViewportSize(desktop)
  const dialog = page.getByRole('dialog')
  for (const name of names) await page.getByRole('checkbox', { name: `Select ${name} Temp` }).check()
  await page.getByRole('searchbox').fill('temp4')
  await barOf(page).getByText('4 not shown in the list').waitFor()
  await audit(page, 'selection-hidden')
  await button(barOf(page), 'Deactivate').click()
  const named = async (group) => {
    for (const name of names) await dialog.getByRole('group', { name: group }).getByText(`${name} Temp`).waitFor()
  }
  await named('5 users will lose all access')
  assert.equal(await dialog.getByText('not shown in the list').count(), 4)
  await audit(page, 'selection-hidden-before')
  await button(dialog, 'Deactivate').press('Enter')
  await named('Deactivated:')
  await focused(button(dialog, 'Close').last())
  await audit(page, 'selection-hidden-after')
  await page.keyboard.press('Enter')
  await focused(page.locator('.dt-scroll'))
}

/** 5,000 users are counted, and named on request. The list is a stand-in, because creating them would take minutes. */
export const many = async ({ d, as }) => {
  const page = await as(d.admin)
  await page.setViewportSize(desktop)
  const all = Array.from({ length: 5000 }, (_, i) => ({
    id: `u${i}`,
    givenName: 'Alex',
    surname: `Number ${i}`,
    email: `alex${i}@harbour.example`,
    state: 'USER_STATE_ACTIVE',
  }))
  await page.route(/\/portal\/v1\/users\?/, (route) => {
    const asked = new URL(route.request().url()).searchParams
    const start = Number(asked.get('paging.cursor'))
    const end = start + Number(asked.get('paging.size'))
    return route.fulfill({ json: { users: all.slice(start, end), page: { total: '5000', next: end < all.length ? String(end) : '' } } })
  })
  await go(page, '/people')
  await rowsOf(page).first().getByRole('checkbox').check()
  await button(page, 'Select all 5,000 that match the filter').click()
  await barOf(page).getByText('4,900 not shown in the list').waitFor()
  await audit(page, 'selection-many')
  await button(barOf(page), 'Deactivate').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByText('5,000 users will lose all access').waitFor()
  assert.equal(await dialog.locator('li').count(), 5)
  await audit(page, 'selection-many-before')
  await dialog.getByText('4,995 more').click()
  await dialog.getByText('alex4999@').waitFor()
  assert.equal(await dialog.locator('li').count(), 5000)
}
