import assert from 'node:assert/strict'
import { audit, go, scenario } from './harness.mjs'

const schema = `use constraint
  definition user {}
  definition team { relation member: user }
  definition doc {
    relation owner: team
    relation viewer: team#member
    permission view = viewer
    constraint owned = at_least_one(owner)
  }`

const touch = (text) => {
  const [type, id, relation, objectType, objectId, optionalRelation] = text.split(/[:#@]/)
  return {
    operation: 'OPERATION_TOUCH',
    relationship: {
      resource: { objectType: type, objectId: id },
      relation,
      subject: { object: { objectType, objectId }, optionalRelation },
    },
  }
}

export const deleteObject = () =>
  scenario([], async ({ page, server, browser }) => {
    browser.expect(/400/)
    await server.api('/v1/schema/write', { schema })
    await server.api('/v1/relationships/write', {
      updates: ['doc:a#owner@team:hr', 'doc:a#viewer@team:eng#member', 'team:eng#member@user:bo'].map(touch),
    })
    await go(page, '/workbench/relationships?filter=team', 'Relationships')
    await page.getByRole('button', { name: 'Delete an object' }).click()
    const dialog = page.getByRole('dialog', { name: 'Delete an object' })
    const field = dialog.getByRole('combobox', { name: 'Object' })
    const submit = dialog.getByRole('button', { name: 'Delete', exact: true })

    await field.fill('user:*')
    await field.press('Enter')
    await dialog.locator('[aria-invalid=true]').waitFor()
    await field.fill('team:hr')
    await dialog.getByText('first delete doc:a').waitFor()

    await field.fill('team:eng')
    await dialog.getByText('user:bo').first().waitFor()
    await audit(page, 'delete-object')
    await submit.click()
    await page.getByText('2 relationships of team:eng deleted.').waitFor()
    await page.getByText('No matching relationships').waitFor()
    await page.getByRole('button', { name: 'Undo' }).waitFor()
  })

export const deleteGivesNoAccess = () =>
  scenario([], async ({ page, server, browser }) => {
    browser.expect(/400/)
    await server.api('/v1/schema/write', {
      schema: `definition user {}
        definition team { relation member: user }
        definition doc { relation viewer: user | user:*; relation banned: user | team#member; permission view = viewer - banned }`,
    })
    const bans = ['doc:a#banned@user:eve', 'doc:a#banned@team:out#member', 'team:out#member@user:bo']
    await server.api('/v1/relationships/write', { updates: ['doc:a#viewer@user:*', 'doc:b#viewer@user:eve', ...bans].map(touch) })
    await go(page, '/workbench/relationships?filter=doc', 'Relationships')
    const dialog = page.getByRole('dialog', { name: 'Delete an object' })
    const field = dialog.getByRole('combobox', { name: 'Object' })
    const submit = dialog.getByRole('button', { name: 'Delete', exact: true })
    const allow = dialog.getByRole('checkbox', { name: 'Allow this delete to give access' })

    await page.getByRole('button', { name: 'Delete an object' }).click()
    await field.fill('user:eve')
    await dialog.getByRole('alert', { name: '1 relationship would be kept' }).waitFor()
    await audit(page, 'delete-keeps-ban')
    await submit.click()
    await page.getByText('1 relationship of user:eve deleted.').waitFor()
    await page.getByRole('alert', { name: '1 relationship kept' }).waitFor()
    await dialog.waitFor({ state: 'detached' })

    await page.getByRole('button', { name: 'Delete an object' }).click()
    await field.fill('user:eve')
    await dialog.getByRole('checkbox', { name: 'Also delete the kept bans' }).check()
    await dialog.getByRole('alert', { name: 'This change gives access' }).getByText('eve').first().waitFor()

    await field.fill('team:out') // the choice was for eve
    await dialog.getByRole('alert').getByText('user:bo').waitFor()
    assert.deepEqual([await allow.isChecked(), await submit.isDisabled()], [false, true])
    await audit(page, 'delete-would-grant')
    await allow.check()
    await dialog.getByText('2 relationships would be deleted.').waitFor()
    await submit.click()
    await page.getByText('2 relationships of team:out deleted.').waitFor()
  })
