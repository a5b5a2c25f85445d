// Every change is reviewed, confirmed with a reason, and reported as the server has made it, in the main schema and in a store.
import assert from 'node:assert/strict'
import { audit, go, settled } from './harness.mjs'
import { keyboard } from './keyboard.mjs'
import { alert, allowGain, flow, mixed, reason } from './outcomesFlow.mjs'
import { button, shown, submit, tab } from './stores.mjs'

export const aGainIsAllowed = flow(async ({ page, dialog, notices, write, views, reasons, deleteObject }) => {
  await write(...mixed)
  const held = Promise.withResolvers()
  await page.route('**/access/compare', (route) => held.promise.then(() => route.continue()))
  await deleteObject('user:pat')
  await shown(dialog, 'Checking whether that gives access')
  assert.ok(await button(dialog, 'Delete').isDisabled(), 'while the comparison runs')
  held.resolve()
  await shown(alert(dialog, 'This change gives access'), 'user:pat')
  await settled(page)
  assert.ok(await button(dialog, 'Delete').isDisabled(), 'until the gain is allowed')
  await audit(page, 'outcome-gain')
  await allowGain(dialog).check()
  await reason(dialog).fill('Pat has left; 100 % sure – Zoë')
  await button(dialog, 'Delete').click()
  await shown(notices, '1 relationship of user:pat deleted.')
  await shown(alert(notices, 'This change gave access'), 'user:pat')
  assert.ok(await views('user:pat', 'doc:pub'))
  assert.deepEqual(await reasons(), ['Pat has left; 100 % sure – Zoë'])
})

export const aGainIsPreventedByKeyboard = flow(async ({ page, dialog, notices, write, views, reasons }) => {
  await write(...mixed)
  await go(page, '/workbench/relationships?filter=doc', 'Relationships')
  const keys = keyboard(page)
  await keys.press(button(page, 'Delete an object'))
  await keys.type(dialog.getByRole('combobox', { name: 'Object' }), 'user:pat')
  await keys.type(reason(dialog), 'left')
  await keys.press(button(dialog, 'Ban user:pat directly'))
  const ban = page.getByRole('dialog', { name: 'Ban directly' })
  await keys.type(ban.getByRole('combobox', { name: 'Relation' }), 'ban')
  await keys.pick('banned')
  await keys.type(reason(ban), 'stays banned')
  await settled(page)
  await audit(page, 'outcome-ban')
  await page.keyboard.press('Enter')
  await alert(dialog, '1 relationship would be kept').waitFor()
  await settled(page)
  await keys.press(button(dialog, 'Delete'))
  await shown(notices, '1 relationship of user:pat deleted.')
  assert.deepEqual([await views('user:pat', 'doc:pub'), await views('user:pat', 'doc:secret')], [false, false])

  await dialog.waitFor({ state: 'detached' })
  await keys.press(button(notices, 'Undo'))
  await keys.type(reason(dialog), 'came back')
  await dialog.getByRole('group', { name: 'What was compared' }).waitFor()
  await audit(page, 'outcome-undo')
  await page.keyboard.press('Enter')
  await shown(dialog, 'Changes undone')
  await page.keyboard.press('Enter')
  await dialog.waitFor({ state: 'detached' })
  assert.ok(await views('user:pat', 'doc:secret'))
  assert.deepEqual(await reasons(), ['stays banned', 'left', 'came back'])
})

/** The allowance would also lift the direct ban, so the revocation must proceed without it. */
export const anIncompleteDeleteIsNoRefusal = flow(
  async ({ page, browser, dialog, notices, write, views, newStore, reasons, deleteObject }) => {
    browser.expect(/400 .*(objects\/delete|delete-matching)/)
    const lines = [...mixed, 'doc:other#viewer@user:*', 'doc:other#banned@user:pat']
    const confirm = async (name) => {
      await button(dialog, 'Delete').click()
      await shown(alert(dialog, 'The change is incomplete'), /It has changed 1 relationship.*user:pat the permission view on doc:pub/)
      await button(dialog, 'Ban user:pat directly').waitFor()
      assert.equal(await page.getByText('This is not possible').count(), 0)
      await settled(page)
      await audit(page, name)
      await button(dialog, 'Delete').click() // deletes nothing, and must not replace the result
      await dialog.waitFor({ state: 'detached' })
      await shown(alert(notices, 'This change gave access'), 'user:pat')
      await audit(page, name + '-result')
      await button(notices, 'Undo').click()
      await shown(dialog, '1 relationship will be restored.')
    }
    await write(...lines)
    await deleteObject('user:pat')
    await confirm('outcome-incomplete')
    assert.deepEqual([await views('user:pat', 'doc:secret'), await views('user:pat', 'doc:other')], [false, false])

    const id = await newStore(...lines)
    await go(page, `/workbench/stores/${id}?tab=tuples&user=user:pat`)
    await button(page, 'Delete matching').click()
    await reason(dialog).fill('left')
    await confirm('outcome-store')
    assert.equal((await reasons(id))[0], 'left')
  },
)

export const aRefusalNamesEverybody = flow(async ({ page, browser, dialog, write, views, deleteObject }) => {
  browser.expect(/400 .*plan-write/)
  await write(...mixed, 'crew:mixed#member@user:=_jo=40example=2ecom', 'crew:mixed#member@user:quinn')
  await deleteObject('crew:mixed')
  for (const name of ['3 users gain', 'user:pat', 'user:jo@example.com', 'user:quinn'])
    await shown(alert(dialog, 'This change gives access'), name)
  await settled(page)
  await audit(page, 'outcome-refused')
  await page.keyboard.press('Enter')
  await settled(page)
  assert.ok(await button(dialog, 'Delete').isDisabled())
  assert.ok(!(await views('user:pat', 'doc:pub')))
})

export const anUndeclaredBanIsAccepted = flow(async ({ page, browser, dialog, notices, write, views, deleteObject }) => {
  browser.expect(/400 .*objects\/delete/)
  await write('page:a#viewer@user:*', 'page:a#banned@user:eve', 'doc:b#viewer@user:eve')
  await deleteObject('user:eve')
  await button(dialog, 'Delete').click()
  await shown(alert(dialog, 'The change is incomplete'), 'user:eve the permission blocked on page:a')
  await settled(page)
  await audit(page, 'outcome-undeclared')
  await dialog.getByRole('checkbox', { name: 'Accept what remains' }).check()
  await button(dialog, 'Delete').click()
  await dialog.waitFor({ state: 'detached' })
  await shown(notices, '1 relationship of user:eve deleted.')
  assert.equal(await alert(notices, 'The change is incomplete').count(), 0)
  assert.deepEqual([await views('user:eve', 'page:a'), await views('user:eve', 'doc:b')], [false, false])
})

export const aSubjectIsOnlyInAStore = flow(async ({ page, browser, dialog, newStore, deleteObject }) => {
  browser.expect(/400 .*plan-write/)
  await newStore('doc:a#viewer@user:jo@example.com')
  await deleteObject(' user:jo@example.com ')
  await shown(dialog, /these stores have tuples.*docs/)
  await audit(page, 'outcome-stores')
  await dialog.getByRole('link', { name: 'Open Stores' }).click()
  await page.getByRole('heading', { level: 1, name: 'Stores' }).waitFor()
})

/** No server reaches its time limit on cue, so the plan is real, and the limit's two responses are made up. */
export const aComparisonExceedsItsTimeLimit = flow(async ({ page, browser, dialog, notices, write, deleteObject }) => {
  browser.expect(/400 .*objects\/delete/)
  await write(...mixed)
  const summary = { limit: 'the time limit of one call was reached (set by --stream-timeout)' }
  await page.route('**/access/compare', (route) => route.fulfill({ json: { result: { summary } } }))
  const details = [{ '@type': 'type.googleapis.com/google.rpc.ErrorInfo', reason: 'NOT_COMPARED' }]
  const json = { code: 9, message: 'delete those too with --allow-gain (the header Pemba-Allow-Gain: true)', details }
  await page.route('**/objects/delete', (route) => route.fulfill({ status: 400, json }), { times: 1 })
  await deleteObject('user:pat')
  await shown(alert(dialog, 'This change may give access'), 'the comparison did not finish')
  await shown(dialog, 'The time limit of one call was reached.')
  await button(dialog, 'Delete').click() // the revocation does not depend on the comparison
  await shown(alert(dialog, 'The change is incomplete'), 'too large to find out who would gain access')
  await audit(page, 'outcome-uncompared')
  await allowGain(dialog).check()
  await button(dialog, 'Delete').click()
  await shown(notices, '1 relationship of user:pat deleted.')
  await alert(notices, 'This change may give access').waitFor()
})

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
