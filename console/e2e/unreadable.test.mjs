import assert from 'node:assert/strict'
import { company } from './demo.mjs'
import { audit, go, scenario } from './harness.mjs'

const schema = 'use expiration\ndefinition user {}\ndefinition doc { relation viewer: user | user with expiration }'
const button = (within, name) => within.getByRole('button', { name, exact: true })
const incomplete = (page) => page.getByText('Enter a complete, valid date')

/** refused asserts that submitting moves the focus to the incomplete field. */
async function refused(submit, field) {
  await submit.click()
  assert.ok(await field.evaluate((input) => input === document.activeElement && input.ariaInvalid === 'true'))
}

export const workbench = () =>
  scenario([], async ({ page, server }) => {
    await server.api('/v1/schema/write', { schema })
    const writes = []
    page.on('request', (r) => r.url().endsWith('/relationships/write') && writes.push(r.postData()))
    await go(page, '/workbench/relationships?filter=' + encodeURIComponent('doc:a#viewer@user:bo'), 'Relationships')
    await button(page, 'Add').click()
    const dialog = page.getByRole('dialog')
    const expiry = dialog.getByLabel('Expires at')
    await expiry.click({ position: { x: 18, y: 18 } })
    await page.keyboard.type('12122098')
    await page.keyboard.press('Control+Enter')
    await refused(button(dialog, 'Add'), expiry)
    await audit(page, 'unreadable-expiry')
    assert.deepEqual(writes, [])
    await page.keyboard.type('121220981130A')
    await button(dialog, 'Add').click()
    await dialog.waitFor({ state: 'detached' })
    assert.match(writes[0], /"optionalExpiresAt":"2098-12-1/)

    await go(page, '/workbench/check', 'Check')
    const more = page.locator('[aria-controls=check-more]')
    await more.click()
    const picker = page.getByLabel('local date and time').first()
    await picker.fill('2020-12-12T03:07:01')
    await picker.press('Backspace')
    await refused(button(page, 'Check'), picker)
    await audit(page, 'unreadable-check')
    await more.click()
    await picker.waitFor({ state: 'hidden' })
    await button(page, 'Check').click()
    await page.getByText('A collapsed field is incomplete').first().waitFor()

    await go(page, '/workbench/changes', 'Changes')
    await picker.pressSequentially('1212')
    await refused(button(page, 'Apply'), picker)
    await audit(page, 'unreadable-from')
    await page.getByLabel('From', { exact: true }).fill('1')
    await button(page, 'Apply').click()
    await page.waitForURL(/from=/)

    for (const name of ['Relationships', 'Changes', 'Watch']) {
      await go(page, `/workbench/${name.toLowerCase()}?filter=user:bo`, name)
      await page.getByText(/can never match.*@user:bo/).waitFor()
      await audit(page, `unreadable-filter-${name}`)
    }

    const { id } = await server.api('/stores', { name: 'docs' })
    const metadata = { relations: { viewer: { directly_related_user_types: [{ type: 'user' }] } } }
    await server.api(`/stores/${id}/authorization-models`, {
      schema_version: '1.1',
      type_definitions: [{ type: 'user' }, { type: 'doc', relations: { viewer: { this: {} } }, metadata }],
    })
    for (const [tab, field] of Object.entries({ changes: 'filter', tuples: 'object' })) {
      await go(page, `/workbench/stores/${id}?tab=${tab}&${field}=user:bo`)
      await page.getByText('to select it as the subject').waitFor()
      await audit(page, `unreadable-store-${tab}`)
    }
  })

export const portal = () =>
  company(async ({ d, as }) => {
    const page = await as(d.admin)
    await go(page, '/audit?since=2020-12-12')
    await page.getByLabel('Start date').press('Backspace')
    await incomplete(page).waitFor()
    await audit(page, 'unreadable-audit')
    assert.match(page.url(), /since=2020-12-12/)
    for (const key of ['Tab', 'Backspace', 'Tab', 'Backspace']) await page.keyboard.press(key)
    await page.waitForURL((url) => !url.searchParams.has('since'))

    for (const [path, label, name] of [
      ['/settings', 'Days to keep records', 'policies'],
      ['/me?tab=tokens', 'Days', 'token'],
    ]) {
      await go(page, path)
      const field = page.getByRole('textbox', { name: label })
      await field.fill('')
      await field.press('Enter')
      await field.and(page.locator('[aria-invalid=true]')).waitFor()
      await audit(page, `unreadable-${name}`)
    }
  })
