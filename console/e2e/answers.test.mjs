// The workbench never contradicts a check, and loses no change.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { audit, go, scenario, until } from './harness.mjs'

const schema = `use expiration
  definition user {}
  caveat limit(amount double, max double) { amount <= max }
  caveat badge(id int) { id == 9007199254740993 }
  definition forum {
    relation reader: user | user:* | user with limit | user with badge | user with expiration
    relation banned: user | user with limit
    permission view = reader - banned
  }`
const limit = (max) => ({ caveatName: 'limit', context: { max } })
const button = (within, name) => within.getByRole('button', { name, exact: true })
const address = (page, search) => `/workbench/${page}?${new URLSearchParams(search)}`

const flow = (test) => () =>
  scenario([], async ({ page, server, browser }) => {
    await page.setViewportSize({ width: 1360, height: 800 })
    await server.api('/v1/schema/write', { schema })
    const write = (forum, relation, user, optionalCaveat) => {
      const subject = { object: { objectType: 'user', objectId: user } }
      const relationship = { resource: { objectType: 'forum', objectId: forum }, relation, subject, optionalCaveat }
      return server.api('/v1/relationships/write', { updates: [{ operation: 'OPERATION_TOUCH', relationship }] })
    }
    const caveatOf = async (optionalResourceId) => {
      const relationshipFilter = { resourceType: 'forum', optionalResourceId }
      const { result } = await server.api('/v1/relationships/read', { consistency: { fullyConsistent: true }, relationshipFilter })
      return result.relationship.optionalCaveat
    }
    await test({ page, server, browser, write, caveatOf, dialog: page.getByRole('dialog') })
  })

async function downloaded(page) {
  const loading = page.waitForEvent('download')
  await button(page, 'CSV').click()
  const text = readFileSync(await (await loading).path(), 'utf8')
  return text.trimEnd().split('\r\n')
}

export const typedValuesStayAsTyped = flow(async ({ page, write }) => {
  await write('shop', 'reader', 'ana', limit(50))
  await write('shop', 'reader', 'bo', { caveatName: 'badge' })
  const ask = async (subject, caveat) => {
    await go(page, address('check', { resource: 'forum:shop', permission: 'view', subject }), 'Check')
    await page.locator('[data-answer=conditional]').waitFor()
    await button(page, 'Context and point in time').click()
    await page.getByRole('combobox', { name: 'Caveat' }).click()
    await page.getByRole('option', { name: caveat }).click()
  }
  const type = async (name, text) => {
    const field = page.getByRole('textbox', { name, exact: true })
    await field.clear()
    await field.pressSequentially(text)
    assert.equal(await field.inputValue(), text)
  }
  const json = page.getByRole('textbox', { name: 'Values as JSON' })
  const amount = page.getByRole('textbox', { name: 'amount' })
  await ask('user:ana', 'limit')
  for (const text of ['0.05', '-0.5', '1e1', '10.05']) {
    await type('amount', text)
    assert.deepEqual(JSON.parse(await json.inputValue()), { amount: Number(text) })
  }
  await button(page, 'Check').click()
  await page.locator('[data-answer=yes]').waitFor()
  await audit(page, 'answers-typed')
  await json.fill('{"amount": 7, "other": ')
  assert.ok(await amount.isDisabled())
  await json.fill('{"amount": 7}')
  assert.equal(await amount.inputValue(), '7')
  await type('At revision or time', '12 5')

  await ask('user:bo', 'badge')
  await type('id', '9007199254740993')
  await button(page, 'Check').click()
  await page.locator('[data-answer=yes]').waitFor()
})

export const lookupsAgreeWithChecks = flow(async ({ page, server, write }) => {
  const { writtenAt: token } = await write('general', 'reader', '*')
  const { revision } = await server.api('/pemba/v1/revisions/resolve', { token })
  await write('general', 'banned', 'eve')
  await write('general', 'banned', 'di', limit(1))
  for (const user of ['ana', 'eve']) await write('staff', 'reader', user)
  await write('staff', 'reader', 'bo', limit(50))
  const who = { resource: 'forum:general', permission: 'view', subject: 'user' }

  await go(page, address('who', who), 'Lookup subjects')
  await page.getByText('everyone except user:di and user:eve').waitFor()
  await audit(page, 'answers-wildcard')
  assert.deepEqual(await downloaded(page), [
    'Subject,Answer,Exceptions,Name',
    'user:*,granted,user:di user:eve,',
    'user:di,depends on amount,,',
  ])

  await button(page, 'Point in time and comparison').click()
  await page.getByRole('combobox', { name: 'Other resource' }).fill('forum:staff')
  await page.keyboard.press('Control+Enter')
  await page.getByText('5 found').waitFor()
  await audit(page, 'answers-compared')
  assert.deepEqual((await downloaded(page)).slice(1), [
    'user:*,granted,user:di user:eve,not granted,,first only,',
    'user:ana,granted,,granted,,both,',
    'user:bo,granted,,depends on amount,,depends on values,',
    'user:di,depends on amount,,not granted,,first only,',
    'user:eve,not granted,,granted,,second only,',
  ])
  await page.getByRole('radiogroup', { name: 'Show only' }).getByText('second only').click()
  await page.getByText('1 found').waitFor()
  await page.goBack()
  await page.getByText('2 found').waitFor()

  await go(page, address('who', { ...who, vsAt: revision }), 'Lookup subjects')
  await page.getByRole('row').filter({ hasText: 'second only' }).getByText('user:eve').waitFor()

  // A context from the address is shown, because it changes the results.
  await go(page, address('who', { ...who, context: '{"amount":0}' }), 'Lookup subjects')
  await page.getByText('1 found').waitFor()
  assert.equal(await page.getByRole('textbox', { name: 'Values as JSON' }).inputValue(), '{"amount":0}')
})

export const idsAreReadAndShownAlike = flow(async ({ page, server, write }) => {
  await write('=_q3=2eplan', 'reader', '*')
  await write('=_q3=2eplan', 'banned', '=_jo=40example=2ecom')
  await write('=_q3=2eplan', 'banned', 'di', limit(1))
  await go(page, address('who', { permission: 'view' }), 'Lookup subjects')
  await page.getByRole('combobox', { name: 'Resource' }).fill('forum:q3.plan ')
  await page.keyboard.press('Control+Enter')
  await page.getByText('2 found').waitFor()
  await page.keyboard.press('Escape') // the suggestions
  await button(page, 'Enter values').click()
  await page.getByRole('combobox', { name: 'Caveat' }).click()
  await page.getByRole('option', { name: 'limit' }).click()
  await page.getByLabel('amount').fill('5')
  await audit(page, 'answers-values')
  await page.keyboard.press('Enter')
  await page.getByText('everyone except user:jo@example.com', { exact: true }).click() // a wildcard has no check to open
  assert.deepEqual((await downloaded(page)).slice(1), ['user:*,granted,user:jo@example.com,'])

  await write('plain', 'reader', 'ana')
  await page.getByRole('combobox', { name: 'Resource' }).fill('forum:plain ')
  await page.keyboard.press('Control+Enter')
  await page.getByRole('table').getByText('user:ana').waitFor()
  await go(page, address('access', { resource: 'forum:=_q3=2eplan' }), 'Access review')
  await page.getByText(/everyone except .*user:jo@example.com/).waitFor()
  await go(page, address('changes', { view: 'access', from: '1', subject: 'user:jo@example.com', resource: 'forum:q3.plan' }), 'Changes')
  await page.getByText(/^Compared 1 permission/).waitFor()

  const check = { resource: 'forum:plain', permission: 'view', subject: 'user:=_jo=40example=2ecom' }
  await go(page, address('check', { ...check, contextual: 'forum:plain#reader@user:jo@example.com' }), 'Check')
  await page.locator('[data-answer=yes]').waitFor()
  const { revision } = await server.api('/pemba/v1/revisions/resolve', {})
  await go(page, address('check', { ...check, at: revision }), 'Check')
  await page.locator('[data-answer=no]').waitFor()
  assert.equal(await button(page, 'Save as assertion').count(), 0, 'a past answer is no expectation')
})

export const theSandboxKeepsItsUndoHistory = flow(async ({ page }) => {
  const editor = page.locator('.cm-content')
  await go(page, '/workbench/sandbox', 'Sandbox')
  await editor.click()
  await page.keyboard.insertText('mistake')
  for (const name of ['Assertions', 'Schema']) await page.getByRole('tab', { name, exact: true }).click()
  await editor.getByText('mistake').click()
  await page.keyboard.press('Control+z')
  await editor.getByText('mistake').waitFor({ state: 'detached' })
})

async function edit(page) {
  await go(page, address('relationships', { filter: 'forum:shop' }), 'Relationships')
  await page.getByRole('button', { name: /^Actions for/ }).click()
  await page.getByRole('menuitem', { name: 'Edit' }).click()
}

export const anEditDetectsANewerChange = flow(async ({ page, write, caveatOf, dialog }) => {
  await write('shop', 'reader', 'ana', limit(50))
  await edit(page)
  await dialog.getByRole('textbox', { name: 'Values as JSON' }).fill('{"max": 60}')
  await dialog.getByRole('alert', { name: 'This change may give access' }).waitFor()
  await write('shop', 'reader', 'ana', limit(5))
  await button(dialog, 'Save').click()
  await dialog.getByRole('alert').getByText('[limit:{"max":5}]').waitFor()
  await audit(page, 'answers-conflict')
  assert.deepEqual(await caveatOf('shop'), limit(5))

  // Applying overwrites only the version that was shown.
  await write('shop', 'reader', 'ana', limit(4))
  await button(dialog, 'Apply anyway').click()
  await dialog.getByRole('alert').getByText('[limit:{"max":4}]').waitFor()
  await button(dialog, 'Apply anyway').click()
  await dialog.waitFor({ state: 'detached' })
  assert.deepEqual(await caveatOf('shop'), limit(60))
})

export const aPastExpirationIsRefused = flow(async ({ page, write, caveatOf, dialog }) => {
  await write('shop', 'reader', 'ana')
  await edit(page)
  await dialog.getByLabel('Expires at').fill('2020-01-01T10:00')
  await button(dialog, 'Save').click()
  await dialog.getByText('This time has passed').waitFor()
  await audit(page, 'answers-past')
  assert.ok(!(await caveatOf('shop')))
})

export const aRemedyKeepsANewerCaveat = flow(async ({ page, browser, write, caveatOf, dialog }) => {
  browser.expect(/409/)
  await go(page, address('check', { resource: 'forum:shop', permission: 'view', subject: 'user:ana' }), 'Check')
  await page.locator('[data-nearest]').getByRole('button').first().click()
  await dialog.waitFor()
  await write('shop', 'reader', 'ana', limit(5))
  const answered = page.waitForResponse('**/v1/relationships/write')
  await dialog.getByRole('button').last().click()
  assert.equal((await answered).status(), 409)
  assert.deepEqual(await caveatOf('shop'), limit(5))
})

export const theLiveSchemaReplacesTheExample = flow(async ({ page, dialog }) => {
  const editor = page.locator('.cm-content')
  const tab = (name) => page.getByRole('tab', { name, exact: true }).click()
  await go(page, '/workbench/sandbox', 'Sandbox')
  await tab('Assertions')
  await editor.click()
  await page.keyboard.press('Control+a')
  await page.keyboard.insertText('assertFalse: [forum:a#view@user:bo]')
  await button(page, 'Start from live schema').click()
  await button(dialog, 'Start from live schema').click()
  await editor.getByText('banned').first().waitFor()
  await button(page, 'Run').click()
  await page.getByText('1 passed, 0 failed').waitFor()
  await tab('Relationships')
  await until(
    async () => (await editor.textContent()) === '',
    () => 'the example remains',
  )
})
