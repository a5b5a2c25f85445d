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
    const field = dialog.getByRole('textbox', { name: 'Object' })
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
