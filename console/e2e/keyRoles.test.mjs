// The workbench with each role of key, and with a session that ends during an edit.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { go, inServer, repository, settled } from './harness.mjs'

const keyOf = (role) => `a-key-with-the-role-${role}`
const keys = ['check', 'read', 'write', 'admin'].flatMap((role) => ['--grpc-preshared-key', `${role}=${keyOf(role)}`])
export const world = inServer([...keys, '--bootstrap', join(repository, 'examples/models/bans.yaml')])

const button = (within, name) => within.getByRole('button', { name, exact: true })

async function enter(within, role) {
  const field = within.getByLabel('API key').first()
  await field.fill(keyOf(role))
  await field.press('Enter')
}

async function signInAs({ page, browser }, role) {
  browser.expect(/401 |501 .*first-run/)
  await go(page, '/workbench/check', 'Sign in')
  await enter(page, role)
}

/** offers uses the pages that read, and returns which changes they offer. */
async function offers(world, role) {
  const { page } = world
  await signInAs(world, role)
  await page.getByRole('heading', { level: 1, name: 'Check' }).waitFor()
  const offered = []
  const note = async (what, control) => {
    await settled(page)
    if ((await control.count()) > 0) offered.push(what)
  }
  await go(page, '/workbench/check?resource=forum:general&permission=view&subject=user:eve', 'Check')
  await page.locator('[data-answer=no]').waitFor()
  await note('remedy', page.locator('[data-nearest]').getByRole('button'))
  await note('assertion', button(page, 'Save as assertion'))
  await go(page, '/workbench/who?resource=forum:general&permission=view&subject=user', 'Lookup subjects')
  await page.getByText('everyone except user:eve').waitFor()
  await go(page, '/workbench/relationships?filter=forum', 'Relationships')
  await page.getByText('user:eve').first().waitFor()
  await note('add', button(page, 'Add'))
  await note('delete', page.getByRole('button', { name: /^(Delete|Import)/ }))
  await go(page, '/workbench/changes', 'Changes')
  await note('undo', page.getByRole('button', { name: /^Undo/ }))
  await go(page, '/workbench/sandbox', 'Sandbox')
  await button(page, 'Run').click()
  await page.getByText('4 passed, 0 failed').waitFor()
  await go(page, '/workbench/schema', 'Schema')
  await page.locator('.cm-content').waitFor()
  await note('schema', page.getByRole('button', { name: /^(Write|Save)/ }))
  await go(page, '/ops/cluster', 'Cluster')
  await page.locator('[data-health]').waitFor()
  await note('drain', button(page, 'Drain this node'))
  assert.equal(await page.getByText('requires no key').count(), 0)
  return offered
}

export const read = async (world) => assert.deepEqual(await offers(world, 'read'), [])
export const write = async (world) => assert.deepEqual(await offers(world, 'write'), ['remedy', 'assertion', 'add', 'delete', 'undo'])
export const admin = async (world) =>
  assert.deepEqual(await offers(world, 'admin'), ['remedy', 'assertion', 'add', 'delete', 'undo', 'schema', 'drain'])

/** writerDeletes: the review, the reason and Undo need no more than the role write. */
export async function writerDeletes(world) {
  const { page } = world
  await signInAs(world, 'write')
  await page.getByRole('heading', { level: 1, name: 'Check' }).waitFor()
  await go(page, '/workbench/relationships?filter=forum%23banned', 'Relationships')
  await button(page, 'Delete all matching').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByRole('alert', { name: 'This change gives access' }).waitFor()
  await dialog.getByRole('textbox', { name: 'Reason' }).fill('amnesty')
  await button(dialog, 'Delete').click()
  await button(page.locator('#notices'), 'Undo').click()
  await button(page.getByRole('dialog', { name: 'Undo changes' }), 'Undo').click()
  await dialog.getByText('Changes undone').waitFor()
}

export async function check(world) {
  world.browser.expect(/403 .*\/v1\/watch/) // the shell asks for changes
  await signInAs(world, 'check')
  await world.page.getByText('an API key with the role read').waitFor()
  assert.equal(await world.page.getByRole('navigation', { name: 'Pages' }).getByRole('link').count(), 0)
}

export async function sessionEndsDuringAnEdit(world) {
  const { page } = world
  await signInAs(world, 'write')
  await page.getByRole('heading', { level: 1, name: 'Check' }).waitFor()
  await go(page, '/workbench/relationships?filter=post:draft', 'Relationships')
  await page.getByRole('button', { name: /^Actions for/ }).click()
  await page.getByRole('menuitem', { name: 'Edit' }).click()
  const form = page.getByRole('dialog', { name: 'Edit the relationship' })
  const subject = form.getByRole('combobox', { name: 'Subject' })
  await subject.fill('user:cy')
  await settled(page)
  await page.context().clearCookies() // as the browser does when the session expires
  await button(form, 'Save').press('Enter')
  const ended = page.getByRole('dialog', { name: 'Your session has ended' })
  await enter(ended, 'write')
  await ended.waitFor({ state: 'detached' })
  assert.equal(await subject.inputValue(), 'user:cy')
  await button(form, 'Save').press('Enter')
  await form.waitFor({ state: 'detached' })
  await page.getByRole('table').getByText('user:cy').waitFor()
}
