// Changing access safely: comparisons, renames, undo and earlier points in time.
import assert from 'node:assert/strict'
import { example, flow, press, schema, undo } from './changesFlow.mjs'
import { audit, go, show, until } from './harness.mjs'

export const planAndRename = flow(async ({ page, server, views }) => {
  const draft = async (text) => {
    await page.locator('.cm-content').focus()
    await page.keyboard.press('Control+a')
    await page.keyboard.insertText(text)
  }
  await go(page, '/workbench/schema', 'Schema')
  await draft(schema.replace('viewer - banned', 'viewer + banned'))
  await press(page, 'Review changes')
  await page.getByText('2 users gain document#view on 1 resource.').waitFor()
  await audit(page, 'plan')
  await example(page, 'user:bo gains view on document:plan').click()
  await page.getByRole('region', { name: 'Before' }).locator('[data-answer=no]').waitFor()
  await page.getByRole('region', { name: 'After' }).locator('[data-answer=yes]').waitFor()
  await audit(page, 'plan-explained')
  await press(page.getByRole('dialog'), 'Close')
  assert.ok(!(await views('bo')))

  await draft(schema.replaceAll('viewer', 'reader'))
  await press(page, 'Rename document#viewer to reader')
  await page.getByText('rewrites 1 relationship.').waitFor()
  await page.getByText('No difference in what was compared.').waitFor()
  await audit(page, 'plan-rename')
  await press(page, 'Write')
  const dialog = page.getByRole('dialog', { name: 'Write the schema' })
  await dialog.getByLabel('Reason').fill('A better name')
  await press(dialog, 'Write')
  await dialog.waitFor({ state: 'detached' })
  assert.match((await server.api('/v1/schema/read', {})).schemaText, /relation reader/)
  assert.ok(await views('ann'))
})

export const deleteAndUndo = flow(async ({ page, write, views }) => {
  await write('TOUCH', ...Array.from({ length: 1000 }, (_, i) => `group:eng#member@user:u${i}`))
  await go(page, '/workbench/relationships?filter=group', 'Relationships')
  await press(page, 'Delete all matching')
  const dialog = page.getByRole('dialog', { name: /^Delete/ })
  await dialog.getByText('1,001 users lose document#view on 1 resource.').waitFor()
  await audit(page, 'delete-compared')
  await example(dialog, 'user:ann loses view').click()
  await page.getByRole('region', { name: 'After' }).locator('[data-answer=no]').waitFor()
  await page.keyboard.press('Escape') // closes only the explanations
  await press(dialog, 'Delete')
  await page.getByText('1,002 relationships deleted.').waitFor()

  // A later revocation survives the undo.
  await write('TOUCH', 'group:eng#member@user:u7')
  await write('DELETE', 'group:eng#member@user:u7')
  await press(page, 'Undo')
  await page.getByText('Skipped because of later changes: 1 relationship').waitFor()
  await example(page, 'user:ann gains view').waitFor()
  await audit(page, 'undo')
  await undo(page, 'Changes partly undone')
  assert.deepEqual(await Promise.all(['ann', 'u999', 'u7'].map(views)), [true, true, false])

  // If somebody else deleted it first, there is nothing to undo.
  await page.getByRole('checkbox', { name: 'Select group:eng#member@user:ann' }).click()
  await press(page, 'Delete 1 selected')
  await example(dialog, 'user:ann loses view').waitFor()
  await write('DELETE', 'group:eng#member@user:ann')
  await press(dialog, 'Delete')
  await page.getByText('0 relationships deleted.').waitFor()
  assert.equal(await page.getByRole('button', { name: 'Undo' }).count(), 0)
})

export const undoAfterJob = flow(async ({ page, write, views }) => {
  const members = ['ann', 'cy', 'di', 'ed', 'flo'].map((user) => `group:eng#member@user:${user}`)
  await write('TOUCH', ...members)
  const { revision } = await write('DELETE', ...members)
  for (let run = 0; run < 10; run++) await write('DELETE', ...members, `group:eng#member@user:run${run}`)
  await go(page, '/workbench/changes', 'Changes')
  await press(page, `Undo revision ${revision}`)
  await page.getByText('Skipped because of later changes: 5 relationships').waitFor()
  assert.equal(await page.getByText('nothing to undo').count(), 0)
  await audit(page, 'undo-skipped')
  await press(page, 'Include the later changes')
  await press(page, 'Keep them')
  await press(page, 'Record only')
  await page.getByText('Nothing was undone').waitFor()
  await press(page, 'Include the later changes')
  await page.getByText('This also undoes 10 later revisions').waitFor()
  await example(page, 'user:ann gains view').waitFor()
  await audit(page, 'undo-wider')
  await undo(page)
  assert.deepEqual(await Promise.all(['ann', 'flo', 'bo'].map(views)), [true, true, false])
})

export const undoKeepsUnrelatedLeaver = flow(async ({ page, write }) => {
  const toGroup = 'document:plan#viewer@group:eng#member'
  const toLeaver = 'document:payroll#viewer@user:cy'
  await write('TOUCH', toLeaver)
  const { revision } = await write('DELETE', toGroup)
  await write('DELETE', toGroup, toLeaver)
  await go(page, '/workbench/changes', 'Changes')
  await press(page, `Undo revision ${revision}`)
  await press(page, 'Include the later changes')
  await page.getByText('A later change may be an offboarding.').first().waitFor()
})

export const undoKeepsConflictingLeaver = flow(async ({ page, write }) => {
  const grants = ['document:plan#viewer@user:cy', 'group:eng#member@user:cy']
  await write('TOUCH', ...grants)
  const { revision } = await write('DELETE', grants[0])
  await write('DELETE', ...grants)
  await go(page, '/workbench/changes', 'Changes')
  await press(page, `Undo revision ${revision}`)
  await press(page, 'Include the later changes')
  await page.getByText('A later change may be an offboarding.').first().waitFor()
  assert.equal(await page.getByText('Something went wrong').count(), 0)
})

export const undoNamesOffboarding = flow(async ({ page, server, write }) => {
  const grant = 'document:plan#viewer@user:cy'
  const offboarding = /^Revision \d+ .*deleted the relationships of user:cy\.$/
  await write('TOUCH', grant)
  const { revision } = await write('DELETE', grant)
  await server.api('/v1/relationships/delete', { relationshipFilter: { optionalSubjectFilter: { subjectType: 'user', optionalSubjectId: 'cy' } } })
  await go(page, '/workbench/changes', 'Changes')
  await press(page, `Undo revision ${revision}`)
  await page.getByText(offboarding).waitFor()
  assert.equal(await page.getByRole('button', { name: 'Include the later changes' }).count(), 0)
  await press(page, 'Cancel')

  // A later run of the job hides the offboarding.
  await write('DELETE', grant)
  await go(page, '/workbench/changes', 'Changes')
  await press(page, `Undo revision ${revision}`)
  await press(page, 'Include the later changes')
  await page.getByText('No wider undo is suggested').waitFor()
  await page.getByText(offboarding).waitFor()
  await audit(page, 'undo-offboarding')
})

export const undoAddsNothingBesideOffboarding = flow(async ({ page, server, write }) => {
  const grants = ['document:plan#viewer@user:cy', 'document:plan#viewer@user:di']
  await write('TOUCH', ...grants)
  const { revision } = await write('DELETE', ...grants)
  await server.api('/v1/relationships/delete', { relationshipFilter: { optionalSubjectFilter: { subjectType: 'user', optionalSubjectId: 'cy' } } })
  await write('DELETE', grants[1])
  await go(page, '/workbench/changes', 'Changes')
  await press(page, `Undo revision ${revision}`)
  await press(page, 'Include the later changes')
  await page.getByText('No wider undo is suggested').waitFor()
})

export const previewAndHistory = flow(async ({ page, write, views }) => {
  const { revision } = await write('TOUCH', 'document:plan#viewer@user:cy', 'document:plan#viewer@user:di')
  await go(page, '/workbench/relationships?filter=document%3Aplan%23viewer', 'Relationships')
  await press(page, 'Add')
  await page.getByRole('dialog').getByRole('combobox', { name: 'Subject' }).fill('user:*')
  await example(page, /^Every user except .*eve gains view/).click()
  await page.getByRole('region', { name: 'After' }).locator('[data-answer=yes]').waitFor()
  await page.keyboard.press('Control+Enter') // must not submit the form underneath
  await page.keyboard.press('Escape')
  await audit(page, 'add-compared')
  await press(page, 'Cancel')
  await press(page, 'Import')
  await page.getByRole('textbox', { name: 'Or paste them' }).fill('document:plan#banned@user:ann')
  await example(page, 'user:ann loses view').waitFor()
  await press(page, 'Cancel')

  await press(page, 'Actions for document:plan#viewer@user:cy')
  await page.getByRole('menuitem', { name: 'History' }).click()
  await press(page, `Undo revision ${revision}`)
  await undo(page)
  assert.deepEqual(await Promise.all(['ann', 'cy', 'di'].map(views)), [true, false, true])
})

export const listAndCompare = flow(async ({ page, write, views, first }) => {
  const unbanned = await write('DELETE', 'document:plan#banned@user:bo')
  await write('TOUCH', 'document:plan#viewer@user:cy')
  const removed = await write('DELETE', 'group:eng#member@user:ann')
  await go(page, '/workbench/changes', 'Changes')
  assert.ok(await page.getByRole('row').filter({ hasText: 'Schema' }).getByRole('button', { name: 'Undo' }).isDisabled())
  await audit(page, 'changes')
  await page.getByText('1 created').click()
  await example(page, 'user:cy gains view').waitFor()
  await audit(page, 'changes-detail')
  await press(page, 'Close')

  await page.getByLabel('Kind').selectOption('Deleted')
  await press(page, 'Apply')
  await page.getByText('1 created').waitFor({ state: 'detached' })
  for (const { revision } of [unbanned, removed]) await page.getByRole('checkbox', { name: `Select Revision ${revision}` }).click()
  await press(page, 'Undo 2 selected')
  await undo(page)
  assert.deepEqual(await Promise.all(['ann', 'bo', 'cy'].map(views)), [true, false, true])

  await show(page, 'Compare access')
  await page.getByText('Compare two points in time').waitFor()
  await page.getByLabel('From', { exact: true }).fill(first.revision)
  await press(page, 'Compare')
  await page.getByText('1 user gains document#view on 1 resource.').waitFor()
  await write('DELETE', 'document:plan#viewer@user:cy')
  await press(page, 'Compare')
  await page.getByText('No difference in what was compared.').waitFor()
  await page.getByLabel('To', { exact: true }).fill(removed.revision)
  await press(page, 'Compare')
  await page.getByText('2 users gain document#view on 1 resource; 1 user loses').waitFor()
  await audit(page, 'changes-compared')

  // A comparison that is stopped does not look like one without differences.
  await page.route('**/access/compare', () => undefined)
  await press(page, 'Compare again')
  await press(page, 'Stop')
  await page.getByText('The comparison is incomplete').waitFor()
  assert.equal(await page.getByText(/^Compared|No difference/).count(), 0)
})

export const earlierTime = flow(async ({ page, browser, write, first }) => {
  const then = Math.ceil((Date.parse(first.time) + 1) / 1000) * 1000 // the picker has whole seconds
  await until(() => Date.now() > then + 1, () => 'the clock does not advance')
  await write('DELETE', 'group:eng#member@user:ann')
  const local = await page.evaluate((ms) => new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace(/:00$/, ''), then)
  const picker = page.getByLabel('At revision or time: local date and time')
  await go(page, '/workbench/check?resource=document:plan&permission=view&subject=user:ann', 'Check')
  await page.locator('[data-answer=no]').waitFor()
  await press(page, 'Context and point in time')
  await picker.fill(local)
  await press(page, 'Check')
  await page.locator('[data-answer=yes]').waitFor()
  const written = `time[datetime="${first.time}"]`
  await page.getByText(`revision ${first.revision}, written`).locator(written).waitFor()
  await page.getByRole('treeitem').filter({ hasText: 'member@user:ann' }).locator(written).waitFor()
  await audit(page, 'check-earlier')

  await go(page, '/workbench/who?resource=document:plan&permission=view&subject=user', 'Lookup subjects')
  await page.getByText('No subjects found').waitFor()
  await press(page, 'Point in time and comparison')
  await picker.fill(local)
  await press(page, 'Look up')
  await page.getByRole('row').filter({ hasText: 'user:ann' }).waitFor()
  browser.expect(/400 .*revisions\/resolve/)
  await page.getByLabel('At revision or time', { exact: true }).fill('30d')
  await press(page, 'Look up')
  await page.getByRole('alert').getByText(/earliest/).waitFor()
})
