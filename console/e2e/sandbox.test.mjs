import assert from 'node:assert/strict'
import { join } from 'node:path'
import { audit, go, repository, scenario, until } from './harness.mjs'

export const sandbox = () => scenario(['--bootstrap', join(repository, 'testdata/portal/fixture.yaml')], async ({ page, server }) => {
  await go(page, '/workbench/sandbox', 'Sandbox')
  await audit(page, 'sandbox')
  await page.getByRole('button', { name: 'Run' }).click()
  await page.getByText('4 passed, 0 failed').waitFor()
  await page.getByRole('listitem').filter({ hasText: 'document:budget#edit@user:ben' }).getByText('Expected: not granted.').waitFor()
  await page.getByRole('button', { name: 'Why document:budget#edit@user:anna' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByText('user:anna is owner of folder:plans', { exact: false }).waitFor()
  await audit(page, 'sandbox-why')
  await page.keyboard.press('Escape')

  // What does not hold any more, and what cannot be read.
  await page.getByRole('tab', { name: 'Relationships' }).click()
  await page.locator('.cm-content').click()
  await page.keyboard.press('Control+a')
  await page.keyboard.insertText('document:budget#viewer@user:ben\n')
  await page.getByText('The files have changed since the last run.').waitFor()
  await audit(page, 'sandbox-old')
  await page.keyboard.press('Control+Enter')
  await page.getByText('2 passed, 2 failed').waitFor()
  await page.getByText('The files have changed since the last run.').waitFor({ state: 'detached' })
  await page.getByText('Expected: granted. Actual: not granted.').first().waitFor()
  await page.getByText('Expected but not found', { exact: true }).waitFor()
  await audit(page, 'sandbox-failing')
  await page.keyboard.insertText('nothing\n')
  await page.keyboard.press('Control+Enter')
  await page.getByRole('heading', { name: 'Problems' }).waitFor()
  await page.getByText('Fix the errors, then run again.').waitFor()
  await audit(page, 'sandbox-problems')

  // Leaving asks.
  await page.getByRole('link', { name: 'Check', exact: true }).click()
  await page.getByRole('dialog', { name: 'Leave without saving?' }).getByRole('button', { name: 'Keep editing' }).click()
  assert.match(page.url(), /sandbox/)

  await page.getByRole('button', { name: 'Start from live schema' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Start from live schema' }).click()
  await page.getByRole('tab', { name: 'Schema', selected: true }).waitFor()
  await page.getByText('The Customer Portal', { exact: false }).first().waitFor()
  const loading = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Save file' }).click()
  assert.equal((await loading).suggestedFilename(), 'sandbox.yaml')

  // Nothing of it was stored.
  const found = await fetch(server.base + '/v1/relationships/read', { method: 'POST', body: JSON.stringify({ relationshipFilter: { resourceType: 'model' } }) })
  assert.equal(found.status, 200)
  await go(page, '/workbench/sandbox?new', 'Sandbox')
  await until(async () => (await page.locator('.cm-content').textContent()).trim() === '', () => 'it does not begin empty')
})

export const coverage = () => scenario([], async ({ page }) => {
  await go(page, '/workbench/sandbox', 'Sandbox')
  await page.getByRole('button', { name: 'Measure coverage' }).click()
  const section = page.getByRole('region', { name: 'Coverage' })
  const tested = async () => Number(/(\d+) of/.exec(await section.getByRole('status').textContent())[1])
  const marks = page.locator('.app-untested')
  await marks.first().waitFor()
  const before = await tested()
  assert.match(await marks.first().evaluate((mark) => getComputedStyle(mark).textDecorationStyle), /dotted/)

  // A mark in the editor and an entry of the list select each other.
  await marks.first().click()
  const open = section.getByRole('listitem').filter({ has: page.getByRole('button', { expanded: true }) })
  assert.ok((await open.textContent()).includes(await marks.first().textContent()))
  for (const rule of await section.getByRole('button', { name: /No test fails if/ }).all()) {
    await rule.click()
    await until(async () => (await rule.getAttribute('aria-expanded')) === 'true', () => 'the rule is not selected')
    if (await section.getByRole('button', { name: 'Add expectation' }).isVisible()) break
  }
  await audit(page, 'sandbox-coverage')
  const proposed = await open.getByText(/^- /).textContent()
  await section.getByRole('button', { name: 'Add expectation' }).click()
  await page.getByText('5 passed, 0 failed').waitFor()
  assert.ok(await tested() > before)
  await page.getByRole('tab', { name: 'Assertions' }).click()
  await page.locator('.cm-content').getByText(proposed.slice(2)).waitFor()

  // A case brings its relationships, also into their open editor.
  const withExpectation = await tested()
  for (const rule of await section.getByRole('button', { name: /No test fails if/ }).all()) {
    await rule.click()
    await until(async () => (await rule.getAttribute('aria-expanded')) === 'true', () => 'the rule is not selected')
    if (await section.getByRole('button', { name: 'Add case' }).isVisible()) break
  }
  await audit(page, 'sandbox-coverage-case')
  const relationship = await open.getByText(/^\w+:case\d/).first().textContent()
  await page.getByRole('tab', { name: 'Relationships' }).click()
  await section.getByRole('button', { name: 'Add case' }).click()
  await page.getByText('6 passed, 0 failed').waitFor()
  assert.ok(await tested() > withExpectation)
  await page.locator('.cm-content').getByText(relationship).waitFor()

  await page.getByRole('tab', { name: 'Assertions' }).click()
  await page.locator('.cm-content').click()
  await page.keyboard.press('Control+a')
  await page.keyboard.insertText('assertTrue: [document:budget#view@user:nobody]')
  await page.getByRole('button', { name: 'Measure coverage' }).click()
  await section.getByText('Coverage is measured when all expectations pass.').waitFor()
})
