// The data and steps that the tests of changes share.
import { scenario } from './harness.mjs'

export const schema = `definition user {}
definition group {
  relation member: user
}
definition document {
  relation viewer: user | user:* | group#member
  relation banned: user
  permission view = viewer - banned
}`

const object = (text) => ({ objectType: text.split(':')[0], objectId: text.split(':')[1] })
export const press = (where, name) => where.getByRole('button', { name, exact: true }).last().click()
export const example = (where, name) => where.getByRole('list', { name: 'Examples' }).getByRole('button', { name })

/** flow starts with a document that ann may view through her group; bo and eve are banned. */
export const flow = (run) => () =>
  scenario([], async ({ page, server, browser }) => {
    const write = async (operation, ...lines) => {
      const updates = lines.map((line) => {
        const [resource, relation, subject, optionalRelation] = line.split(/[#@]/)
        return {
          operation: `OPERATION_${operation}`,
          relationship: { resource: object(resource), relation, subject: { object: object(subject), optionalRelation } },
        }
      })
      return server.api('/pemba/v1/revisions/resolve', { token: (await server.api('/v1/relationships/write', { updates })).writtenAt })
    }
    const views = async (user) => {
      const answer = await server.api('/v1/permissions/check', {
        consistency: { fullyConsistent: true },
        resource: object('document:plan'),
        permission: 'view',
        subject: { object: object(`user:${user}`) },
      })
      return answer.permissionship === 'PERMISSIONSHIP_HAS_PERMISSION'
    }
    await server.api('/v1/schema/write', { schema })
    const first = await write(
      'TOUCH',
      'group:eng#member@user:ann',
      'group:eng#member@user:bo',
      'document:plan#viewer@group:eng#member',
      'document:plan#banned@user:bo',
      'document:plan#banned@user:eve',
    )
    await run({ page, server, browser, write, views, first })
  })

export async function undo(page, outcome = 'Changes undone') {
  const dialog = page.getByRole('dialog', { name: 'Undo changes' })
  await dialog.getByRole('group', { name: 'What was compared' }).waitFor()
  await press(dialog, 'Undo')
  await dialog.getByText(outcome).waitFor()
  await press(dialog, 'Close')
  await dialog.waitFor({ state: 'detached' })
}
