import assert from 'node:assert/strict'
import { join } from 'node:path'
import { audit, go, repository, scenario, show, until } from './harness.mjs'

const fixture = ['--bootstrap', join(repository, 'testdata/portal/fixture.yaml')]

/** put replaces the text of the editor as somebody who types would. */
async function put(page, text) {
  await page.locator('.cm-content').click()
  await page.keyboard.press('Control+a')
  await page.keyboard.insertText(text)
}

export const firstSchema = () => scenario([], async ({ page, server, browser }) => {
  browser.expect(/404/) // there is no schema to read
  await go(page, '/workbench/schema', 'Schema')
  await page.getByText('No schema yet').waitFor()
  await audit(page, 'schema-none')
  await page.getByRole('button', { name: 'Documents and folders' }).click()
  await page.locator('.cm-content').waitFor()
  await page.getByText('No problems').waitFor()
  await page.getByRole('button', { name: 'Write', exact: true }).click()
  const dialog = page.getByRole('dialog', { name: 'Write the schema' })
  await dialog.getByText('Safe').first().waitFor()
  await dialog.getByRole('button', { name: 'Write' }).click()
  await dialog.getByText('Enter a reason').waitFor()
  await audit(page, 'schema-write')
  await dialog.getByLabel('Reason').fill('<img src=x onerror=alert(1)>')
  await page.keyboard.press('Control+Enter')
  await dialog.waitFor({ state: 'detached' })
  assert.match((await server.api('/v1/schema/read', {})).schemaText, /definition folder/)
  await page.getByRole('tab', { name: 'History' }).click()
  await page.getByText('<img src=x onerror=alert(1)>').waitFor()
  await audit(page, 'schema-history')
})

export const properties = () => scenario([], async ({ page, server }) => {
  const schema = (view) => `definition user {}

definition doc {
  relation viewer: user
  relation banned: user
  // property no_banned = exclusive(*, banned)
  permission view = ${view}
}
`
  const refutation = /property no_banned is refuted for doc#view: .* given doc:\w+#/
  const markedLine = page.locator('.cm-line').filter({ has: page.locator('.cm-lintRange-error') })
  await page.setViewportSize({ width: 1360, height: 800 })
  await server.api('/v1/schema/write', { schema: schema('viewer - banned') })
  await go(page, '/workbench/schema', 'Schema')
  await page.getByText('No problems').waitFor()
  await put(page, schema('viewer'))
  await page.getByRole('tabpanel', { name: 'Problems' }).getByText(refutation).waitFor()
  assert.match(await markedLine.textContent(), /property no_banned/)
  assert.ok(await page.getByRole('button', { name: 'Write', exact: true }).isDisabled())
  await audit(page, 'schema-refuted')
  await put(page, schema('(viewer - banned)'))
  await page.getByText('No problems').waitFor()

  await go(page, '/workbench/sandbox?new', 'Sandbox')
  await put(page, schema('viewer'))
  await page.getByRole('button', { name: 'Run' }).click()
  await page.getByRole('region', { name: 'Problems' }).getByText(refutation).waitFor()
  assert.match(await markedLine.textContent(), /property no_banned/)
  await audit(page, 'sandbox-refuted')
})

export const editor = () => scenario(fixture, async ({ page }) => {
  await go(page, '/workbench/schema', 'Schema')
  await page.locator('.cm-content').waitFor()
  await page.getByRole('navigation', { name: 'Outline' }).getByRole('button', { name: 'definition model' }).waitFor()
  await audit(page, 'schema')

  // The outline leads to the definition, the inspector says what stands there.
  await page.getByRole('searchbox', { name: 'Filter the outline' }).fill('edit_info')
  await page.getByRole('navigation', { name: 'Outline' }).getByRole('button', { name: 'permission edit_info' }).first().click()
  await page.getByText('Depends on').waitFor()
  await until(() => page.evaluate(() => {
    const line = document.querySelector('.cm-activeLine')
    const [at, box] = [line, document.querySelector('.cm-scroller')].map((e) => e?.getBoundingClientRect())
    return /permission edit_info/.test(line?.textContent ?? '') && at.top >= box.top && at.bottom <= box.bottom
  }), () => 'the definition is not in sight')

  // Completion, a problem while typing, F8 to it, and out with Tab.
  await page.locator('.cm-content').click()
  await page.keyboard.press('Control+End')
  const offered = page.getByRole('option', { name: 'user', exact: true })
  const early = 100 // milliseconds in which completion takes no key, so that typing is not taken for a choice
  await page.keyboard.type('\ndefinition extra {\nrelation none: user')
  await offered.waitFor()
  await page.waitForTimeout(early)
  await page.keyboard.press('Enter') // begins a line, whatever is offered
  await page.keyboard.type('relation one: us')
  await offered.waitFor()
  await page.keyboard.press('Escape')
  await page.keyboard.press('Control+Space')
  await offered.waitFor()
  await page.waitForTimeout(early)
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('Enter')
  assert.deepEqual((await page.locator('.cm-line').allTextContents()).filter((l) => /relation (none|one):/.test(l)).map((l) => l.trim()), ['relation none: user', 'relation one: user'])
  await page.keyboard.type('\npermission two = nobody')
  await page.getByRole('tabpanel', { name: 'Problems' }).getByText('nobody').first().waitFor()
  await page.getByRole('searchbox', { name: 'Filter the outline' }).fill('none')
  await page.getByRole('navigation', { name: 'Outline' }).getByRole('button', { name: 'relation none' }).click()
  await page.getByText('Not in the live schema.').waitFor()
  await page.getByRole('searchbox', { name: 'Filter the outline' }).fill('edit_info')
  await audit(page, 'schema-problems')
  await page.locator('.cm-content').focus()
  await page.keyboard.press('F8')
  await page.keyboard.press('Tab')
  assert.ok(await page.evaluate(() => !document.activeElement.closest('.cm-content')), 'Tab leaves the editor')

  // The draft outlives the page.
  await page.getByRole('link', { name: 'Check', exact: true }).click()
  await page.getByRole('heading', { level: 1, name: 'Check' }).waitFor()
  await go(page, '/workbench/schema', 'Schema')
  await page.getByRole('tabpanel', { name: 'Problems' }).getByText('nobody').first().waitFor()

  // The panel gives its room to the editor.
  const height = async () => (await page.locator('.cm-editor').boundingBox()).height
  const before = await height()
  await page.getByRole('slider', { name: 'Panel height' }).press('Home')
  assert.ok(await height() > before)

  // The diagram is of the draft, and leads to its lines.
  await show(page, 'Diagram')
  await page.getByTitle('extra, refers to user').waitFor()
  await page.getByRole('navigation', { name: 'Outline' }).getByRole('button', { name: 'definition model' }).click()
  await page.getByTitle('extra, refers to user').waitFor({ state: 'detached' }) // no neighbour
  await audit(page, 'schema-diagram')
  await page.getByTitle(/^model, refers to/).getByText('contributor').click()
  await page.locator('.cm-focused .cm-activeLine', { hasText: 'relation contributor' }).waitFor()
  await show(page, 'Diagram')
  await page.getByTitle(/^model, refers to/).press('ArrowUp')
  await page.keyboard.press('Enter')
  await page.locator('.cm-focused .cm-activeLine', { hasText: 'definition diagram' }).waitFor()

  await page.getByRole('switch', { name: 'Plain text' }).click()
  await page.getByRole('textbox', { name: 'Schema text' }).waitFor()
  await audit(page, 'schema-plain')
})

export const reviewBlockedAndConflict = () => scenario(fixture, async ({ page, server }) => {
  await go(page, '/workbench/schema', 'Schema')
  await page.locator('.cm-content').waitFor()
  const { schemaText } = await server.api('/pemba/v1/schema/text', {})
  await put(page, schemaText.replace('definition job_title {', 'definition planet {}\n\ndefinition job_title {'))
  await until(async () => await page.getByRole('button', { name: 'Review changes' }).isEnabled(), () => 'nothing to review')
  await page.getByRole('button', { name: 'Review changes' }).click()
  await page.getByText('planet').last().waitFor()
  await page.getByText('Safe').first().waitFor()
  await audit(page, 'schema-review')

  // Somebody else writes: the page says so, and what.
  await server.api('/v1/schema/write', { schema: schemaText + '\ndefinition moon {}\n' })
  await page.getByRole('alert').getByText('Another user has changed this').waitFor({ timeout: 30_000 })
  await page.reload() // a kept draft knows which schema it began with
  await page.getByRole('alert').getByText('moon').first().waitFor()
  await audit(page, 'schema-conflict')
  await page.getByRole('button', { name: 'Use theirs' }).click()
  await page.getByText('Unsaved changes').waitFor({ state: 'detached' })

  // What relationships stand against is named, and cannot be written.
  await put(page, (await server.api('/pemba/v1/schema/text', {})).schemaText.replaceAll('checked_out_by', 'booked_by'))
  await page.getByRole('button', { name: 'Review changes Blocked' }).click()
  assert.ok(await page.getByRole('button', { name: 'Write', exact: true }).isDisabled())
  await page.locator('.app-change').first().getByText('Blocked').waitFor()
  await audit(page, 'schema-blocked')

  // They are shown beside what is being edited.
  const [beside] = await Promise.all([page.context().waitForEvent('page'), page.getByRole('link', { name: 'Show relationships' }).first().click()])
  await beside.getByRole('heading', { level: 1, name: 'Relationships' }).waitFor()
  await beside.close()
  await page.getByText('Unsaved changes').waitFor()
})

export const renamedUserset = () => scenario([], async ({ page, server }) => {
  const schema = 'definition user {}\ndefinition group { relation member: user; }\ndefinition doc { relation viewer: group#member; }'
  await server.api('/v1/schema/write', { schema })
  const subject = { object: { objectType: 'group', objectId: 'eng' }, optionalRelation: 'member' }
  const relationship = { resource: { objectType: 'doc', objectId: 'plan' }, relation: 'viewer', subject }
  await server.api('/v1/relationships/write', { updates: [{ operation: 'OPERATION_TOUCH', relationship }] })
  await go(page, '/workbench/schema', 'Schema')
  await put(page, schema.replaceAll('member', 'direct'))
  await page.getByRole('tab', { name: 'Diff' }).click()
  await page.getByRole('button', { name: 'Rename group#member to direct' }).click()
  await page.getByText('lookups with the old subject will fail').waitFor()
  await audit(page, 'schema-rename-notes')
})
