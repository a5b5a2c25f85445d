// Every change is reviewed, confirmed with a reason, and reported as the server has made it, in the main schema and in a store.
import assert from 'node:assert/strict'
import { audit, go, settled } from './harness.mjs'
import { keyboard } from './keyboard.mjs'
import { alert, allowGain, flow, mixed, reason } from './outcomesFlow.mjs'
import { answered, button, shown, submit } from './stores.mjs'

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

/** The server's allowance would also lift the direct ban, so the gain is confirmed without it. */
export const anIncompleteDeleteIsNoRefusal = flow(
  async ({ page, browser, dialog, notices, write, views, newStore, reasons, deleteObject }) => {
    browser.expect(/400 .*(objects\/delete|delete-matching)/)
    const lines = [...mixed, 'doc:other#viewer@user:*', 'doc:other#banned@user:pat']
    const confirm = async (name) => {
      await allowGain(dialog).waitFor()
      await settled(page)
      assert.ok(await button(dialog, 'Delete').isDisabled(), 'until the gain is confirmed')
      await dialog.getByRole('checkbox', { name: 'Also delete the kept bans' }).waitFor()
      await audit(page, name + '-plan')
      await allowGain(dialog).check()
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

export const aBanFollowsAnIncompleteDelete = flow(async ({ page, browser, dialog, notices, write, views, deleteObject }) => {
  browser.expect(/400 .*objects\/delete/)
  await write(...mixed, 'doc:other#viewer@user:*', 'doc:other#banned@user:pat')
  await deleteObject('user:pat')
  await allowGain(dialog).check()
  await button(dialog, 'Delete').click()
  await alert(dialog, 'The change is incomplete').waitFor()
  await button(dialog, 'Ban user:pat directly').click()
  await dialog.getByRole('combobox', { name: 'Relation' }).fill('banned')
  await page.getByRole('option', { name: 'banned' }).click()
  await button(dialog, 'Add').click()
  await alert(dialog, '2 relationships would be kept').waitFor()
  assert.ok(!(await views('user:pat', 'doc:pub')))
  assert.doesNotMatch(await page.locator('body').innerText(), /its loss gives|Ban user:pat directly/)
  await button(dialog, 'Cancel').click()
  await shown(notices, '1 relationship of user:pat deleted. A direct ban was added afterward.')
  await button(notices, 'Undo').click()
  await shown(dialog, '1 relationship will be restored.')
})

/** The allowance, if it stayed, would delete the new ban. */
export const aBanInAStoreEndsTheAllowance = flow(async ({ page, dialog, newStore }) => {
  await go(page, `/workbench/stores/${await newStore(...mixed)}?tab=tuples&user=user:pat`)
  await button(page, 'Delete matching').click()
  await allowGain(dialog).check()
  await button(dialog, 'Ban user:pat directly').click()
  const relation = dialog.getByLabel('Relation', { exact: true }).first()
  await relation.and(page.locator(':focus')).waitFor()
  assert.equal(await relation.getAttribute('placeholder'), '')
  await submit(dialog, { Relation: 'banned' })
  await alert(dialog, '1 relationship would be kept').waitFor()
})

export const anAddressIsAnId = flow(async ({ page, dialog, views, newStore }) => {
  await go(page, '/workbench/relationships', 'Relationships')
  await button(page, 'Import').click()
  await dialog.getByRole('textbox', { name: 'Or paste them' }).fill('doc:b#viewer@user:al@example.com\ndoc:b#banned@user:bo // left')
  await shown(dialog, '“bo // left” is not a valid id')
  await button(dialog, 'Import 1').click()
  await reason(dialog).waitFor({ state: 'detached' })
  assert.ok(await views('user:=_al=40example=2ecom', 'doc:b'))
  await go(page, '/workbench/check?resource=doc:b&permission=view&subject=user:al@example.com', 'Check')
  await answered(page, 'yes')

  await newStore('doc:a#viewer@user:al@example.com')
  await go(page, '/workbench/access?subject=user:al@example.com', 'Access review')
  await page.getByRole('row', { name: /doc:b/ }).waitFor()
  await shown(page, /also has tuples in these OpenFGA stores:.*docs/)
  await settled(page)
  await audit(page, 'review-stores')
})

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
