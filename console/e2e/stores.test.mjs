import assert from 'node:assert/strict'
import { audit, go, scenario, until } from './harness.mjs'
import { answered, button, marked, model, shown, submit, tab } from './stores.mjs'

const keys = { admin: 'a-key-of-an-administrator', write: 'a-key-of-a-writer', read: 'a-key-of-a-reader' }

async function signIn(page, role) {
  await page.getByLabel('API key').first().fill(keys[role])
  await page.keyboard.press('Enter')
}

/** toEnd scrolls a table until it has loaded all its rows. */
const toEnd = (page, rows) => until(async () => {
  await page.locator('.dt-scroll').evaluate((table) => { table.scrollTop = table.scrollHeight })
  return page.getByText(`${rows} rows`, { exact: true }).isVisible()
}, () => `the table does not reach ${rows} rows`)

async function create(page, server) {
  await page.goto('/console/workbench/stores')
  await signIn(page, 'admin')
  await shown(page, 'No stores yet')
  await audit(page, 'stores-none')
  await button(page, 'Create store').click()
  await submit(page.getByRole('dialog'), { Name: 'a?' })
  await shown(page, 'Use 3 to 64 characters')
  await submit(page.getByRole('dialog'), { Name: 'wiki' })
  await shown(page, 'This store has no model yet')

  const api = (path, body) => server.api(`/stores/${page.url().split('/').pop()}/${path}`, body, { Authorization: 'Bearer ' + keys.admin })
  const older = await api('authorization-models', model({ type: 'user' }))
  await api('authorization-models', model({ type: 'user' }, { type: 'team', relation: 'member' }))
  await api('write', { writes: { tuple_keys: Array.from({ length: 100 }, (_, i) => ({ user: `user:u${i}`, relation: 'member', object: 'team:docs' })) } })
  await api('write', { writes: { tuple_keys: ['team:docs#member', marked].map((user) => ({ user, relation: 'viewer', object: 'page:home' })) } })
  await button(page, 'Refresh').click()
  await shown(page, 'define viewer: [user, team#member] or owner')
  await page.getByRole('button', { name: older.authorization_model_id }).click()
  await shown(page, 'define viewer: [user] or owner')
  await audit(page, 'store-model')
}

async function check(page) {
  await tab(page, 'Check')
  await submit(page, { User: 'user:u7', Relation: 'viewer', Object: 'page:home' })
  await answered(page, 'no') // the older model has no teams as viewers
  await shown(page, 'add user:u7 viewer page:home')
  await button(page, 'Use the newest').click()
  await answered(page, 'yes')
  await submit(page, { Relation: 'veiwer' })
  await shown(page, "did you mean 'viewer'?")
  await button(page, 'Context, contextual tuples and time').click()
  await submit(page, { User: 'user:jo', Relation: 'viewer', 'Contextual tuples': 'user:jo owner page:home below {"most": 3}' })
  await shown(page, 'Depends on used')
  await submit(page, { Context: '{"used": 1}' })
  await answered(page, 'yes')
  await page.reload()
  await answered(page, 'yes')
  await audit(page, 'store-check')
}

async function lists(page) {
  await tab(page, 'List objects') // with the context and the contextual tuple of the check
  await shown(page, 'Find what a user can access')
  await audit(page, 'store-what-empty')
  await submit(page, { 'Object type': 'page', Where: 'owner' })
  await shown(page, 'Enter relation@type:id')
  await submit(page, { Where: 'owner@user:nöbody' })
  await shown(page, 'any object that matches owner@user:nöbody')
  await audit(page, 'store-what-where')
  await submit(page, { Where: '' })
  await page.getByRole('link', { name: 'Why? page:home' }).click()
  await answered(page, 'yes')
  await tab(page, 'List users')
  await submit(page, { 'User type': 'user' })
  await shown(page, marked)
  await shown(page, '100+ rows')
  await toEnd(page, 102)
  await submit(page, { Context: '' })
  await shown(page, 'The list depends on used')
  await audit(page, 'store-who-values')
  await button(page, 'Enter values').click()
  await until(() => page.evaluate(() => document.activeElement.tagName === 'TEXTAREA'), () => 'Context does not get the focus')
  await page.keyboard.type('{"used": 1}')
  await submit(page, { 'User type': 'team#member' })
  await shown(page, 'team:docs#member')
  await audit(page, 'store-who')
}

async function tuples(page) {
  const dialog = page.getByRole('dialog')
  await tab(page, 'Tuples')
  await shown(page, '100+ rows')
  await toEnd(page, 102)
  await submit(page, { Object: 'team' })
  await button(page, 'Delete matching').click()
  await shown(page, '100 tuples would be deleted.')
  await button(dialog, 'Delete').click()
  await button(page, 'Clear filter').click()
  await button(page, 'Add tuple').click()
  await submit(dialog, { User: marked, Relation: 'viewer', Object: 'page:home' })
  await shown(page, 'This tuple already exists.')
  await submit(dialog, { Relation: 'owner', Condition: 'below', Context: '{"most": "many"}' })
  await shown(page, 'parameter most must be int')
  await audit(page, 'store-add')
  await submit(dialog, { Context: '{"most": 3}' })
  await dialog.waitFor({ state: 'detached' })
  await shown(page, '3 tuples')
  await audit(page, 'store-tuples')
  await button(page, `Actions for ${marked} viewer page:home`).click()
  await page.getByRole('menuitem', { name: 'Delete' }).click()
  await button(dialog, 'Delete').click()
  await shown(page, '2 rows')
  await button(page, 'below').click()
  await shown(page, '"most": 3')
}

/** roles ends the session, and signs in again with each key. */
async function roles(page) {
  const changes = ['Import', 'Rename', 'Delete store', 'Add tuple']
  for (const [role, offered] of [['read', []], ['write', ['Import', 'Add tuple']], ['admin', changes]]) {
    await page.context().clearCookies()
    await page.reload()
    await signIn(page, role)
    await shown(page, '2 rows')
    assert.deepEqual((await page.getByRole('button').allTextContents()).filter((name) => changes.includes(name)), offered, role)
  }
}

async function renameAndDelete(page) {
  const dialog = page.getByRole('dialog')
  await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Stores' }).click()
  await button(page, 'Actions for wiki').click()
  await page.getByRole('menuitem', { name: 'Rename' }).click()
  await submit(dialog, { Name: 'R&D wiki' })
  await dialog.waitFor({ state: 'detached' })
  await audit(page, 'stores')
  await page.getByRole('searchbox').fill('wiki')
  await shown(page, 'No store has exactly this name')
  await page.getByRole('searchbox').fill('R&D wiki')
  await page.getByRole('link', { name: 'R&D wiki' }).click()
  await button(page, 'Delete store').click()
  await shown(page, 'This deletes 2 tuples')
  await dialog.getByRole('textbox').fill('R&D wiki')
  await button(dialog, 'Delete store').click()
  await shown(page, 'No stores yet')
}

export const oneStore = () => scenario(Object.entries(keys).flatMap(([role, key]) => ['--grpc-preshared-key', `${role}=${key}`]), async ({ page, server, browser }) => {
  browser.expect(/400 .*\/(explain|write|plan-write|list-users)\)/)
  browser.expect(/(40[14]|501) .*\/portal\//)
  for (const step of [create, check, lists, tuples, roles, renameAndDelete]) await step(page, server)
})

export const turnedOff = () => scenario(['--openfga=false'], async ({ page, browser }) => {
  browser.expect(/(404|501) .*\/stores/)
  for (const path of ['/workbench/stores', '/workbench/stores/01ARZ3NDEKTSV4RRFFQ69G5FAV']) {
    await go(page, path)
    await shown(page, 'OpenFGA’s API is turned off')
    assert.equal(await page.getByRole('main').getByRole('button').count(), 0)
  }
})

export const confirmedDelete = () => scenario([], async ({ page, server, browser }) => {
  browser.expect(/409 .*delete-matching/)
  const { id } = await server.api('/stores', { name: 'docs' })
  const users = { directly_related_user_types: [{ type: 'user' }] }
  const viewer = { difference: { base: { this: {} }, subtract: { computedUserset: { relation: 'banned' } } } }
  const doc = { type: 'doc', relations: { banned: { this: {} }, viewer }, metadata: { relations: { banned: users, viewer: users } } }
  await server.api(`/stores/${id}/authorization-models`, { schema_version: '1.1', type_definitions: [{ type: 'user' }, doc] })
  const write = (relation, object) => server.api(`/stores/${id}/write`, { writes: { tuple_keys: [{ user: 'user:eve', relation, object }] } })
  await write('viewer', 'doc:a')
  await write('banned', 'doc:a')
  const dialog = page.getByRole('dialog')
  await go(page, `/workbench/stores/${id}`, 'docs')
  await tab(page, 'Tuples')
  await submit(page, { User: 'user:eve', Relation: 'banned', Object: 'doc' })
  await button(page, 'Delete matching').click()
  await shown(page, '1 tuple would be deleted.')
  await write('banned', 'doc:late')
  await button(dialog, 'Delete').click()
  await shown(page, '2 tuples would be deleted.')
  await shown(page, '1 user gains doc#viewer')
  await button(dialog, 'Delete').click({ trial: true })
  await audit(page, 'store-delete')
  await button(dialog, 'Delete').click()
  await dialog.waitFor({ state: 'detached' })
  await shown(page, 'Deleted 2 tuples.')
  await shown(page, '1 user gains doc#viewer')
  await audit(page, 'store-deleted')
  await button(page, 'Undo').click()
  await shown(page, '2 relationships will be restored.')
  await button(dialog, 'Undo').click()
  await shown(page, 'Changes undone')
  await button(dialog, 'Close').last().click()
  await shown(page, '2 rows')

  // The server cannot be made to fail halfway on cue, so a real delete gets the error of one.
  await page.route('**/delete-matching', async (route) => {
    await server.api('/pemba/v1/stores/delete-tuples', { storeId: id, object: 'doc:late' }, { 'Pemba-Change-Id': route.request().headers()['pemba-change-id'] })
    const { plan } = await server.api('/pemba/v1/stores/delete-tuples', { storeId: id, object: 'doc:late', dryRun: true })
    const metadata = { last_written_at: plan.readAt.token, relationships_deleted_count: '1' }
    const details = [{ '@type': 'type.googleapis.com/google.rpc.ErrorInfo', metadata }]
    return route.fulfill({ status: 409, json: { code: 10, message: 'the store got a different model', details } })
  })
  await button(page, 'Delete matching').click()
  await shown(page, '2 tuples would be deleted.')
  await button(dialog, 'Delete').click()
  await shown(page, '1 tuple would be deleted.')
  await button(dialog, 'Cancel').click()
  await dialog.waitFor({ state: 'detached' })
  await shown(page, 'It has changed 1 relationship.')
  await audit(page, 'store-delete-stopped')
  await button(page, 'Undo').click()
  await shown(page, '1 relationship will be restored.')
})

export const planNamesRefusalOfSource = () => scenario([], async ({ page, server }) => {
  const { id } = await server.api('/stores', { name: 'docs' })
  await server.api(`/stores/${id}/authorization-models`, model({ type: 'user' }))
  const source = { key: 'pemba-source/app', value: { id: '1', store: id, owns: ['team#member@user'] }, ifVersion: '0' }
  await server.api('/pemba/v1/transactions/write', { documentUpdates: [{ ...source, operation: 'OPERATION_WRITE', documentClass: 'DOCUMENT_CLASS_OPEN' }] })
  await go(page, `/workbench/stores/${id}`)
  await button(page, 'Import').click()
  const buffer = Buffer.from('model\n  schema 1.1\ntype user\n')
  await page.locator('[type=file]').setInputFiles({ name: 'model.fga', mimeType: 'text/plain', buffer })
  await shown(page, 'The store would refuse this model')
  await audit(page, 'store-plan-refused')
})
