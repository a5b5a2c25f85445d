import assert from 'node:assert/strict'
import { caller, inCompany as world } from './demo.mjs'
import { audit, go, settled, until } from './harness.mjs'

export { world }

const phone = { width: 390, height: 844 }
const button = (within, name) => within.getByRole('button', { name, exact: true })
const firstRow = (page) => page.locator('[role=row][data-index="0"]')

/** A row has two lines, and unfolds to all of its fields without opening. */
export const rows = async ({ d, as }) => {
  const page = await as(d.admin, '/people')
  await page.setViewportSize(phone)
  const row = firstRow(page)
  const unfold = row.getByRole('button', { name: /^All fields of/ })
  await unfold.waitFor()
  const { y, height } = await row.boundingBox()
  assert.ok(height < 70, `a user takes ${height} px`)
  assert.ok(y < 340, `the first user starts ${y} px down`)
  assert.match(await row.innerText(), /@.*invited/s)

  await unfold.press('Enter')
  await row.getByText('Second factor').waitFor()
  await settled(page)
  const next = await page.locator('[role=row][data-index="1"]').boundingBox()
  assert.ok(next.y >= y + (await row.boundingBox()).height - 1, 'the next row covers the fields')
  await audit(page, 'phone-unfolded')
  await page.keyboard.press('Enter')
  await row.getByText('Second factor').waitFor({ state: 'detached' })
}

/** Filters are behind one button, which counts those that apply and never hides an error. */
export const filters = async ({ d, as }) => {
  const page = await as(d.admin)
  await page.setViewportSize(phone)
  for (const path of ['/workbench/changes', '/audit', '/people']) {
    await go(page, path)
    assert.ok((await firstRow(page).boundingBox()).y < 450, `${path} starts too far down`)
    assert.equal(await page.getByRole('combobox').count(), 0, path)
    await button(page, 'Filter').press('Enter')
    await page.getByRole('combobox').first().waitFor()
  }
  await audit(page, 'phone-filters')
  await page.getByRole('combobox', { name: 'State' }).click()
  await page.getByRole('option', { name: 'active', exact: true }).click()
  await button(page, 'Filter (1)').click()
  await page.getByRole('combobox', { name: 'State' }).waitFor({ state: 'hidden' })

  await go(page, '/workbench/changes?from=someday')
  await page.locator('[aria-invalid=true]').first().waitFor()
}

/** Tabs stay on one line, which scrolls to the selected one. */
export const tabs = async ({ d, as }) => {
  const { person } = await (await caller(d, d.editor))('GET me')
  const page = await as(d.admin, `/people/${person.id}?tab=activity`)
  await page.setViewportSize(phone)
  const selected = (name) => page.getByRole('tab', { name, selected: true })
  const inView = (name) =>
    until(
      async () => {
        const { x, width } = await selected(name).boundingBox()
        return x >= 0 && x + width <= phone.width
      },
      () => `the tab ${name} is out of view`,
    )
  await inView('Activity')
  assert.ok((await page.getByRole('tablist').boundingBox()).height < 50, 'the tabs wrap')
  await selected('Activity').press('ArrowRight')
  await inView('Profile')
}
