// Dialogs write the plan that they have shown, warn of gains, and undo whole changes.
import assert from 'node:assert/strict'
import { audit, go, scenario } from './harness.mjs'

const schema = `definition user {}
definition doc {
  relation viewer: user
  relation banned: user
  permission view = viewer - banned
}`

const object = (text) => ({ objectType: text.split(':')[0], objectId: text.split(':')[1] })
const press = (where, name) => where.getByRole('button', { name, exact: true }).last().click()
const shown = (where, text) => where.getByText(text).first().waitFor()
const viewers = (n) => Array.from({ length: n }, (_, i) => `doc:big#viewer@user:u${i}`)

/** flow starts with a document that ann may view; bo is a viewer too, but banned. */
const flow = (run) => () =>
  scenario([], async ({ page, server, browser }) => {
    const write = async (operation, ...lines) => {
      const updates = lines.map((line) => {
        const [resource, relation, subject] = line.split(/[#@]/)
        const relationship = { resource: object(resource), relation, subject: { object: object(subject) } }
        return { operation: `OPERATION_${operation}`, relationship }
      })
      const path = operation === 'DELETE' ? '/v1/relationships/write' : '/pemba/v1/transactions/import-updates'
      return (await server.api('/pemba/v1/revisions/resolve', { token: (await server.api(path, { updates })).writtenAt })).revision
    }
    const stored = async () =>
      Number((await server.api('/pemba/v1/access/plan-write', { write: { deletes: [{ resourceType: 'doc' }] } })).plan.deleted ?? 0)
    await server.api('/v1/schema/write', { schema })
    await write('TOUCH', 'doc:plan#viewer@user:ann', 'doc:plan#viewer@user:bo', 'doc:plan#banned@user:bo')
    await page.setViewportSize({ width: 1360, height: 900 })
    await run({ page, server, browser, write, stored, dialog: page.getByRole('dialog').last() })
  })

export const deletesAreBound = flow(async ({ page, browser, write, stored, dialog }) => {
  browser.expect(/409 .*(delete-matching|objects\/delete)/)
  await write('TOUCH', 'doc:=_pa=2epdf#viewer@user:ann')
  await go(page, '/workbench/relationships?filter=' + encodeURIComponent('doc:p%#viewer'), 'Relationships')
  await press(page, 'Delete all matching')
  await shown(dialog, '3 relationships would be deleted.')
  await write('TOUCH', 'doc:plan#viewer@user:cy')
  await press(dialog, 'Delete')
  await shown(dialog, 'The plan has changed')
  await shown(dialog, '4 relationships would be deleted.')
  await shown(dialog, '2 users lose doc#view')
  assert.equal(await stored(), 5)
  await audit(page, 'plan-changed')
  await write('TOUCH', 'doc:other#viewer@user:cy', 'doc:other#viewer@user:di') // unrelated
  await press(dialog, 'Delete')
  await shown(page, '4 relationships deleted.')
  assert.equal(await stored(), 3)

  await press(page, 'Delete an object')
  await dialog.getByRole('combobox', { name: 'Object' }).fill('user:cy')
  await shown(dialog, '1 relationship would be deleted.')
  await write('TOUCH', 'doc:plan#viewer@user:cy')
  await press(dialog, 'Delete')
  await shown(dialog, 'The plan has changed')
  await shown(dialog, '2 relationships would be deleted.')
  assert.equal(await stored(), 4)
  await audit(page, 'plan-object')
  await press(dialog, 'Delete')
  await shown(page, '2 relationships of user:cy deleted.')
  await dialog.waitFor({ state: 'detached' })

  browser.expect(/409 .*changes\/undo/)
  await press(page, 'Undo')
  await shown(dialog, '2 relationships will be restored.')
  await write('DELETE', 'doc:other#viewer@user:cy')
  await press(dialog, 'Undo')
  await shown(dialog, 'The plan has changed')
  await shown(dialog, '1 user gains doc#view on 1 resource.')
  assert.equal(await stored(), 2)
  await audit(page, 'plan-undo')
  await press(dialog, 'Undo')
  await shown(dialog, 'Changes partly undone')
  assert.equal(await stored(), 3)
})

export const deleteLiftsBan = flow(async ({ page, stored, dialog }) => {
  await go(page, '/workbench/relationships?filter=doc', 'Relationships')
  await page.getByRole('checkbox', { name: 'Select doc:plan#banned@user:bo' }).click()
  await press(page, 'Delete 1 selected')
  await shown(dialog.getByRole('alert', { name: 'This change gives access' }), 'user:bo')
  await audit(page, 'plan-gain')
  await press(dialog, 'Cancel')

  // Stop ends the wait for the comparison, and the result gets it afterward.
  let release
  const held = new Promise((resolve) => (release = resolve))
  await page.route('**/access/compare', (route) => held.then(() => route.continue()))
  await press(page, 'Delete 1 selected')
  await shown(dialog, 'Checking whether that gives access')
  await press(dialog, 'Stop')
  await press(dialog, 'Delete')
  await dialog.waitFor({ state: 'detached' })
  assert.equal(await stored(), 2)
  release()
  await shown(page.getByRole('alert', { name: 'This change gave access' }), '1 user gains doc#view on 1 resource.')
  await audit(page, 'plan-gained')
})

export const unsafePart = flow(async ({ page, write, stored, dialog }) => {
  const revision = await write('DELETE', 'doc:plan#viewer@user:bo', 'doc:plan#banned@user:bo')
  await go(page, '/workbench/changes?filter=' + encodeURIComponent('doc#viewer'), 'Changes')
  await press(page, `Undo revision ${revision}`)
  await shown(dialog, 'It would give user:bo view on doc:plan')
  await shown(dialog, 'Skipped because it could grant access')
  assert.ok(await dialog.getByRole('button', { name: 'Undo', exact: true }).isDisabled())
  await audit(page, 'plan-unsafe')
  await press(dialog, 'Switch to the safe selection')
  await shown(dialog, '2 relationships will be restored.')
  await press(dialog, 'Undo')
  await shown(dialog, 'Changes undone')
  assert.equal(await stored(), 3)
})

export const largeDeleteIsUndoneWhole = flow(async ({ page, server, write, stored, dialog }) => {
  await write('TOUCH', ...viewers(1100))
  const page1000 = { relationshipFilter: { resourceType: 'doc', optionalResourceId: 'big' }, optionalLimit: 1000 }
  for (let i = 0; i < 2; i++) await server.api('/v1/relationships/delete', { ...page1000, optionalAllowPartialDeletions: true })
  await go(page, '/workbench/changes', 'Changes')
  await page
    .getByRole('button', { name: /^Undo revision/ })
    .first()
    .click()
  await shown(dialog, '1,100 relationships will be restored.')
  await shown(dialog, '2 revisions in all')
  await audit(page, 'plan-whole')
  await press(dialog, 'Select only this revision')
  await shown(dialog, 'The change has 1 other revision')
  await shown(dialog, /^100 relationships will be restored/)
  await audit(page, 'plan-part')
  await press(dialog, 'Select the whole change')
  await shown(dialog, '1,100 relationships will be restored.')
  await press(dialog, 'Undo')
  await shown(dialog, 'Changes undone')
  assert.equal(await stored(), 1103)
})

export const importIsBoundAndUndoneWhole = flow(async ({ page, write, stored, dialog }) => {
  await go(page, '/workbench/relationships?filter=doc', 'Relationships')
  await press(page, 'Import')
  const text = dialog.getByRole('textbox', { name: 'Or paste them' })
  await text.fill(['doc:plan#no_such@user:cy', 'doc:plan#viewer@user:ann', ...viewers(2)].join('\n'))
  await shown(dialog, '2 relationships would be added. 1 relationship would not change.')
  await write('DELETE', 'doc:plan#viewer@user:ann') // the import would now reverse a revocation
  await press(dialog, 'Import 3')
  await shown(dialog, 'The plan has changed')
  await shown(dialog, '3 relationships would be added.')
  assert.equal(await stored(), 2)
  await audit(page, 'plan-import')

  const large = ['doc:plan#no_such@user:cy', ...viewers(10_050)] // two transactions
  const choosing = page.waitForEvent('filechooser')
  await press(dialog, 'Choose a file')
  await (await choosing).setFiles({ name: 'large.txt', mimeType: 'text/plain', buffer: Buffer.from(large.join('\n')) })
  await shown(dialog, '10,050 relationships would be added.')
  await press(dialog, 'Import 10,050')
  await shown(dialog, '10,050 of 10,051 done')
  await press(dialog, 'Close')
  await shown(page, 'The import changed 10,050 relationships.')
  await press(page, 'Undo')
  await shown(dialog, '10,050 relationships will be deleted.')
  await press(dialog, 'Undo')
  await shown(dialog, 'Changes undone')
  assert.equal(await stored(), 2)
})

export const overlappingMistakes = flow(async ({ page, write, stored, dialog }) => {
  const lost = ['doc:plan#banned@user:bo', 'doc:plan#viewer@user:cy']
  await write('TOUCH', ...lost)
  const first = await write('DELETE', ...lost)
  const second = await write('DELETE', ...lost, 'doc:plan#viewer@user:ann')
  await go(page, '/workbench/changes', 'Changes')
  await press(page, `Undo revision ${first}`)
  await dialog.getByText(/to record this undo/).waitFor()
  await audit(page, 'undo-record')
  await press(dialog, 'Record only')
  await dialog.getByRole('button', { name: 'Cancel' }).waitFor({ state: 'detached' })
  await press(dialog, 'Close')
  await dialog.waitFor({ state: 'detached' })

  await press(page, `Undo revision ${second}`)
  await dialog.getByText('This includes 1 ban that an earlier undo had to skip.').waitFor()
  await dialog.getByText(/remains unfinished/).waitFor()
  await dialog.getByRole('group', { name: 'What was compared' }).waitFor()
  await audit(page, 'undo-overlap')
  await press(dialog, 'Undo')
  await shown(dialog, 'Changes undone')
  assert.equal(await stored(), 3) // with bo's ban, and without cy
})
