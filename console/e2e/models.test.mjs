import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { audit, go, scenario, show } from './harness.mjs'
import { answered, button, marked, model, shown, submit, tab } from './stores.mjs'

const editor = (page) => page.getByRole('textbox', { name: 'Model text' })
const upload = (page, name, text) => page.locator('input[type=file]').setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(text) })
const storeId = (page) => new URL(page.url()).pathname.split('/').pop()
const emptyStore = async (page, server, name) => go(page, '/workbench/stores/' + (await server.api('/stores', { name })).id, name)
const anne = { User: 'user:anne', Relation: 'viewer', Object: 'document:plan' }

async function write(page, text) {
  await editor(page).press('Control+a')
  await page.keyboard.insertText(text)
}

async function close(page) {
  await button(page.getByRole('dialog'), 'Close').last().click()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

async function loadExample(page, server) {
  await emptyStore(page, server, 'handbook')
  await button(page, 'Load an example').click()
  await button(page.getByRole('dialog'), 'Import').click()
  await button(page, 'Try a check').click()
  await answered(page, 'yes')
  await shown(page, 'team:design')
}

export const editModel = () => scenario([], async ({ page, server }) => {
  await loadExample(page, server)
  await tab(page, 'Model')
  const text = await page.getByRole('region', { name: 'Model text' }).textContent()
  await show(page, 'Diagram')
  await page.getByTitle('document, refers to user and folder').waitFor()
  await audit(page, 'store-diagram')
  await button(page, 'Edit model').click()
  await write(page, text.replace('viewer: [user, team#member]', 'viewer: [usre]'))
  await shown(page, "type 'usre' not found")
  await page.reload() // the draft is kept
  await button(page, 'Replace with user').waitFor()
  await audit(page, 'store-editor')
  await button(page, 'Replace with user').click()
  await button(page, 'Review and save').click()
  await shown(page, 'user:anne loses viewer on document:plan')
  await shown(page, 'folder#viewer: 1 tuple')
  await audit(page, 'store-plan')
  await button(page, 'user:anne loses viewer on document:plan').click()
  await answered(page, 'no')
  await page.keyboard.press('Escape')

  const theirs = await server.api('/pemba/console/v1/model/diagnose', { modelText: text + '\ntype robot\n' })
  await server.api(`/stores/${storeId(page)}/authorization-models`, JSON.parse(theirs.modelJson))
  await button(page, 'Save model').click()
  await shown(page.getByRole('dialog'), 'Someone else has saved a newer model')
  await close(page)
  await button(page, 'Merge').click()
  await button(page, 'Apply merge').click()
  await button(page, 'Review and save').click()
  await button(page, 'Save model').click()
  await button(page, 'Edit model').waitFor()
  await shown(page, /define viewer: \[user\][^]*type robot/)
  await tab(page, 'Check')
  await submit(page, anne)
  await answered(page, 'no')
})

export const pastAndUndo = () => scenario([], async ({ page, server }) => {
  await loadExample(page, server)
  await server.api('/pemba/v1/stores/delete-tuples', { storeId: storeId(page), user: 'user:anne' })
  const [deleted, imported] = (await server.api('/pemba/v1/changes/list', { storeId: storeId(page) })).changes
  await button(page, 'Refresh').click()
  await answered(page, 'no')
  await button(page, 'Context, contextual tuples and time').click()
  await submit(page, { 'At revision or time': imported.revision })
  await answered(page, 'yes')
  await audit(page, 'store-past')
  await tab(page, 'List users')
  await submit(page, { 'User type': 'user' })
  await page.getByRole('link', { name: 'Why? user:anne' }).waitFor()

  await tab(page, 'Changes')
  await show(page, 'Compare access')
  await button(page, 'Compare').waitFor()
  await submit(page, { From: imported.revision })
  await shown(page, 'user:anne loses viewer on document:plan')
  await show(page, 'List')
  await shown(page, '1 deleted')
  await audit(page, 'store-changes')
  await button(page, `Undo revision ${deleted.revision}`).click()
  await shown(page, 'user:anne gains viewer on document:plan')
  await button(page.getByRole('dialog'), 'Undo').click()
  await shown(page, 'Changes undone')
  await close(page)
  await shown(page, '5 tuples')
  await tab(page, 'Check')
  await submit(page, anne)
  await answered(page, 'yes')
})

async function exported(page) {
  await button(page, 'Export').click()
  const [file] = await Promise.all([page.waitForEvent('download'), button(page.getByRole('dialog'), 'Export').click()])
  return readFileSync(await file.path(), 'utf8')
}

export const importAndExport = () => scenario([], async ({ page, server, browser }) => {
  browser.expect(/400 .*\/(parse-file|plan-write|write)\)/)
  const dialog = page.getByRole('dialog')
  await emptyStore(page, server, 'wiki')
  await audit(page, 'store-empty')
  await button(page, 'Write a model').click()
  await button(page, 'Insert an example').click()
  await button(page, 'Review and save').click()
  await button(page, 'Save model').click()
  await page.getByRole('region', { name: 'Model text' }).waitFor()

  await button(page, 'Import').click()
  await upload(page, 'wiki.fga.yaml', 'model_file: model.fga')
  await shown(page, 'includes other files')
  await upload(page, 'model.json', JSON.stringify(model({ type: 'user' })))
  await shown(dialog, 'type folder')
  await audit(page, 'store-import')
  await button(dialog, 'Import').click()
  await shown(dialog, 'Saved the model.')
  await close(page)

  await button(page, 'Import').click()
  await upload(page, 'tuples.json', JSON.stringify([
    ...Array.from({ length: 100 }, (_, i) => ({ user: `user:u${i}`, relation: 'member', object: 'team:docs' })),
    { user: marked, relation: 'owner', object: 'page:home', condition: { name: 'below', context: { most: 3 } } },
    { user: 'user:jo', relation: 'owner', object: 'page:home' },
  ]))
  await button(dialog, 'Import').click()
  await shown(dialog, 'allows [user with below], not user')
  await shown(dialog, 'Imported 101 of 102 tuples.')
  await close(page)
  const file = await exported(page)
  assert.ok(file.includes(marked) && file.includes('{"most":3}'), file)

  await emptyStore(page, server, 'wiki')
  await button(page, 'Import').click()
  await upload(page, 'wiki.fga.yaml', file)
  await button(dialog, 'Import').click()
  await shown(dialog, 'Saved the model. Imported 101 of 101 tuples.')
  await close(page)
  assert.equal(await exported(page), file)
})
