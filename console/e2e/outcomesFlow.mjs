// The schema, the store and the helpers of outcomes.test.mjs.
import { go, scenario } from './harness.mjs'
import { button } from './stores.mjs'

const schema = `definition user {}
definition crew { relation member: user }
definition doc {
  relation viewer: user | user:* | crew#member
  relation banned: user | crew#member
  permission view = viewer - banned
}
definition page {
  relation viewer: user | user:*
  relation banned: user
  permission blocked = banned
  permission view = viewer - blocked
}`

const direct = (...types) => ({ directly_related_user_types: types })
const [user, crew] = [{ type: 'user' }, { type: 'crew', relation: 'member' }]
const view = { difference: { base: { computedUserset: { relation: 'viewer' } }, subtract: { computedUserset: { relation: 'banned' } } } }
const model = {
  schema_version: '1.1',
  type_definitions: [
    user,
    { type: 'crew', relations: { member: { this: {} } }, metadata: { relations: { member: direct(user) } } },
    {
      type: 'doc',
      relations: { viewer: { this: {} }, banned: { this: {} }, view },
      metadata: { relations: { viewer: direct(user, { type: 'user', wildcard: {} }, crew), banned: direct(user, crew) } },
    },
  ],
}

/** Pat's membership both grants doc:secret and bans from doc:pub. */
export const mixed = [
  'crew:mixed#member@user:pat',
  'doc:secret#viewer@crew:mixed#member',
  'doc:pub#viewer@user:*',
  'doc:pub#banned@crew:mixed#member',
]

const object = (text) => ({ objectType: text.split(':')[0], objectId: text.split(':')[1] })
export const alert = (within, name) => within.getByRole('alert', { name })
export const allowGain = (dialog) => dialog.getByRole('checkbox', { name: 'Allow this delete to give access' })
export const reason = (dialog) => dialog.getByRole('textbox', { name: 'Reason' })

export const flow = (run) => () =>
  scenario([], async ({ page, server, browser }) => {
    await page.setViewportSize({ width: 1360, height: 900 })
    await server.api('/v1/schema/write', { schema })
    const write = (...lines) => {
      const updates = lines.map((line) => {
        const [resource, relation, subject, optionalRelation] = line.split(/[#@]/)
        const relationship = { resource: object(resource), relation, subject: { object: object(subject), optionalRelation } }
        return { operation: 'OPERATION_TOUCH', relationship }
      })
      return server.api('/pemba/v1/transactions/import-updates', { updates })
    }
    const views = async (subject, resource) => {
      const check = {
        consistency: { fullyConsistent: true },
        resource: object(resource),
        permission: 'view',
        subject: { object: object(subject) },
      }
      return (await server.api('/v1/permissions/check', check)).permissionship === 'PERMISSIONSHIP_HAS_PERMISSION'
    }
    const newStore = async (...lines) => {
      const { id } = await server.api('/stores', { name: 'docs' })
      await server.api(`/stores/${id}/authorization-models`, model)
      const keys = lines.map((line) => line.match(/(?<object>.*?)#(?<relation>\w+)@(?<user>.*)/).groups)
      await server.api(`/stores/${id}/write`, { writes: { tuple_keys: keys } })
      return id
    }
    /** reasons are those of the revisions that have one, the oldest first. */
    const reasons = async (storeId) =>
      (await server.api('/pemba/v1/changes/list', { storeId })).changes.flatMap((c) => c.metadata?.['pemba-reason'] ?? []).reverse()
    const dialog = page.getByRole('dialog').last()
    const deleteObject = async (text) => {
      await go(page, '/workbench/relationships?filter=doc', 'Relationships')
      await button(page, 'Delete an object').click()
      await dialog.getByRole('combobox', { name: 'Object' }).fill(text)
      await reason(dialog).focus()
    }
    await run({ page, server, browser, dialog, notices: page.locator('#notices'), write, views, newStore, reasons, deleteObject })
  })
