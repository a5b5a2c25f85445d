// Edits, imports and undos ask for a reason as deletes do, and a change whose response is lost is reported as the server made it.
import assert from 'node:assert/strict'
import { audit, go, settled } from './harness.mjs'
import { alert, flow, reason } from './outcomesFlow.mjs'
import { button, shown, submit, tab } from './stores.mjs'

export const editingABanWarns = flow(async ({ page, dialog, notices, write, views, reasons }) => {
  await write('doc:pub#viewer@user:*', 'doc:pub#banned@user:eve')
  await go(page, '/workbench/relationships?filter=' + encodeURIComponent('doc#banned'), 'Relationships')
  await page.getByRole('button', { name: /^Actions for/ }).click()
  await page.getByRole('menuitem', { name: 'Edit' }).click()
  await reason(dialog).fill('wrong person')
  await submit(dialog, { Subject: 'user:eva' }) // before the review, so it must not count
  await shown(alert(dialog, 'This change gives access'), 'user:eve')
  await reason(dialog).focus()
  await settled(page)
  assert.ok(!(await views('user:eve', 'doc:pub')))
  await audit(page, 'outcome-edit')
  await button(dialog, 'Save').click()
  await shown(alert(notices, 'This change gave access'), 'user:eve')
  assert.deepEqual(await reasons(), ['wrong person'])
})

export const otherChangesHaveAReason = flow(async ({ page, dialog, newStore, reasons }) => {
  const confirm = async (action, why) => {
    await reason(dialog).fill(why)
    await button(dialog, action).click()
    await reason(dialog).waitFor({ state: 'detached' })
  }
  await go(page, '/workbench/check?resource=doc:a&permission=view&subject=user:bo', 'Check')
  await page.locator('[data-nearest]').getByRole('button').first().click()
  await confirm('Apply', 'remedy')
  await go(page, '/workbench/relationships', 'Relationships')
  await button(page, 'Import').click()
  await dialog.getByRole('textbox', { name: 'Or paste them' }).fill('doc:b#viewer@user:bo\ndoc:b#nobody@user:bo')
  await shown(dialog, '1 user gains doc#view')
  await audit(page, 'outcome-import')
  await confirm('Import 1', 'import')
  assert.deepEqual(await reasons(), ['remedy', 'import'])

  const id = await newStore('doc:a#viewer@user:ann')
  await go(page, `/workbench/stores/${id}`)
  await tab(page, 'Tuples')
  await button(page, 'Add tuple').click()
  await reason(dialog).fill('add')
  await submit(dialog, { User: 'user:bo', Relation: 'viewer', Object: 'doc:a' })
  await button(page.locator('#notices'), 'Undo').click()
  await confirm('Undo', 'undo')
  await button(dialog, 'Close').last().click()
  await button(page, 'Import').click()
  const buffer = Buffer.from('{"user": "user:cy", "relation": "viewer", "object": "doc:a"}\n')
  await page.locator('[type=file]').setInputFiles({ name: 'tuples.jsonl', mimeType: 'text/plain', buffer })
  await shown(dialog, 'user:cy gains')
  await audit(page, 'outcome-store-import')
  await confirm('Import', 'import')
  assert.deepEqual(await reasons(id), ['add', 'undo', 'import'])
})

export const aLostResponse = flow(async ({ page, browser, dialog, notices, write, views, newStore, deleteObject }) => {
  browser.expect(/ERR_FAILED/)
  const confirmTwice = async (path, action) => {
    await page.route('**/' + path, (route) => route.fetch().then(() => route.abort()), { times: 1 })
    await button(dialog, action).click()
    await shown(dialog, 'The change may have been written.')
    await button(dialog, action).click()
  }
  await write('doc:a#viewer@user:bo', 'doc:b#viewer@user:bo', 'doc:c#viewer@user:cy')
  await deleteObject('user:bo')
  await confirmTwice('objects/delete', 'Delete')
  await shown(notices, '2 relationships of user:bo deleted.')
  await button(notices, 'Undo').click()
  await confirmTwice('changes/undo', 'Undo')
  await shown(dialog, '2 relationships restored.')
  await button(dialog, 'Close').last().click()
  assert.ok(await views('user:bo', 'doc:b'))

  await page.getByRole('checkbox', { name: 'Select doc:c#viewer@user:cy' }).click()
  await button(page, 'Delete 1 selected').click()
  await confirmTwice('relationships/write', 'Delete')
  await shown(notices, 'The relationship was deleted.')
  await button(page, 'Import').click()
  await shown(dialog, 'Or paste them')
  await dialog.getByText('Report existing relationships as errors').click()
  await dialog.getByRole('textbox', { name: 'Or paste them' }).fill('doc:d#viewer@user:di')
  await confirmTwice('import-updates', 'Import 1')
  await shown(dialog, '1 written.')

  await go(page, `/workbench/stores/${await newStore('doc:a#viewer@user:bo', 'doc:b#viewer@user:bo')}?tab=tuples&user=user:bo`)
  await button(page, 'Delete matching').click()
  await confirmTwice('delete-matching', 'Delete')
  await shown(notices, 'Deleted 2 tuples.')
  await button(notices, 'Undo').click()
  await shown(dialog, '2 relationships will be restored.')
})
