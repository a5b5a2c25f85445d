import assert from 'node:assert/strict'
import { go, scenario } from './harness.mjs'

export const aSchemaBreaksAnAssertion = () =>
  scenario([], async ({ page, server }) => {
    const schema = 'definition user {}\ndefinition doc {\n  relation viewer: user\n  permission view = viewer\n}\n'
    await server.api('/v1/schema/write', { schema })
    await server.api('/pemba/console/v1/assertions/save', {
      set: { name: 'private', assertions: [{ text: 'doc:a#view@user:eve', expected: 'ANSWER_NO' }] },
    })
    await go(page, '/workbench/schema', 'Schema')
    await page.locator('.cm-content').click()
    await page.keyboard.press('Control+a')
    await page.keyboard.insertText(schema.replace('permission view', 'permission read'))
    await page.getByRole('button', { name: 'Write', exact: true }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('Reason').fill('rename')
    await dialog.getByRole('checkbox', { name: 'Write it although it breaks 1 stored assertion' }).check()
    await dialog.getByRole('button', { name: 'Write', exact: true }).click()
    await dialog.waitFor({ state: 'detached' })
    assert.match((await server.api('/v1/schema/read', {})).schemaText, /permission read/)
  })
