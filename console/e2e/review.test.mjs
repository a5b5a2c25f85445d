import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { caller, company } from './demo.mjs'
import { audit, go, scenario, settled } from './harness.mjs'

const schema = `
caveat on_site(network string) { network == "office" }
definition user {}
definition document {
  relation editor: user | user with on_site
  relation viewer: user:*
  relation banned: user
  permission edit = editor
  permission view = (viewer + edit) - banned
}`

const update = (relation, objectId, optionalCaveat) => ({
  operation: 'OPERATION_TOUCH',
  relationship: {
    resource: { objectType: 'document', objectId: 'plan' },
    relation,
    subject: { object: { objectType: 'user', objectId } },
    optionalCaveat,
  },
})

async function fill(server) {
  await server.api('/v1/schema/write', { schema })
  const updates = [
    update('editor', 'ana'),
    update('editor', 'bo', { caveatName: 'on_site' }),
    update('viewer', '*'),
    update('banned', '=eve'),
  ]
  const { writtenAt } = await server.api('/v1/relationships/write', { updates })
  return (await server.api('/pemba/v1/revisions/resolve', { token: writtenAt })).revision
}

const counted = (page, text) => page.getByRole('status').getByText(text, { exact: true }).waitFor()

export const listAndExport = () =>
  scenario([], async ({ page, server }) => {
    const revision = await fill(server)
    await page.setViewportSize({ width: 1360, height: 800 })
    await go(page, '/workbench/access', 'Access review')
    await page.getByRole('button', { name: 'List access' }).click()
    await page.getByText('Enter a subject, a resource, or both', { exact: true }).waitFor()
    await audit(page, 'review-empty')
    await page.getByRole('combobox', { name: 'Resource' }).fill('document:plan')
    await page.getByRole('button', { name: 'List access' }).click()
    await counted(page, '3 rows')
    await page.getByText('everyone except user:=eve').waitFor()
    await page.getByText('depends on network').waitFor()
    await settled(page)
    await audit(page, 'review')
    const loading = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Export CSV' }).click()
    assert.deepEqual(
      readFileSync(await (await loading).path(), 'utf8')
        .trim()
        .split('\r\n'),
      [
        'resource,permission,subject,access,missing_context,exceptions,reason,resource_name,subject_name',
        'document:plan,edit,user:ana,allowed,,,,,',
        'document:plan,edit,user:bo,conditional,network,,,,',
        'document:plan,view,user:*,allowed,,user:=eve,,,',
      ],
    )

    await server.api('/v1/relationships/write', { updates: [update('editor', '=_cy=3b=ef=bc=9d1')] })
    await page.getByRole('button', { name: 'List access' }).click()
    await counted(page, '4 rows')
    const guarded = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Export CSV' }).click()
    assert.match(readFileSync(await (await guarded).path(), 'utf8'), /,user:cy;'＝1,/)
    await go(page, `/workbench/access?subject=user:=_cy=3b=ef=bc=9d1&at=${revision}`)
    await counted(page, '1 row')
    await page.getByRole('row').nth(1).getByRole('button', { name: 'Actions' }).click()
    await page.getByRole('menuitem', { name: 'Why' }).click()
    await page.getByRole('heading', { level: 1, name: 'Check' }).waitFor()
  })

export const incomplete = () =>
  scenario([], async ({ browser, page, server }) => {
    await fill(server)
    await go(page, '/workbench/access?' + new URLSearchParams({ subject: 'user:bo', context: '{"network": 1}' }))
    await page.getByText('Access is unknown in 1 row').waitFor()
    await settled(page)
    await audit(page, 'review-incomplete')

    browser.expect(/400 .*access\/compare/)
    await go(page, '/workbench/access?subject=usr:bo')
    await page.getByRole('alert').getByText('usr').waitFor()

    const endings = [
      [{ progress: {} }, 'ended without a summary'],
      [{ summary: { cursor: 'stuck', limit: 'out of memory' } }, 'out of memory'],
    ]
    for (const [result, reason] of endings) {
      await page.route('**/access/compare', (route) =>
        route.fulfill({ contentType: 'application/json', body: JSON.stringify({ result }) + '\n' }),
      )
      await go(page, '/workbench/access?subject=user:bo')
      await page.getByRole('alert').getByText(reason).waitFor()
      assert.equal(await page.getByRole('button', { name: 'Export CSV' }).count(), 0)
      assert.equal(await page.getByText('No access found').count(), 0)
    }
  })

/** inPortal: one row for each resource, deletions in Changes, and the way into a service. */
export const inPortal = () =>
  company(async ({ d, as }) => {
    const call = await caller(d, d.admin)
    const { user } = await call('POST users', { email: 'bea@harbour.example', givenName: 'Bea', noInvitation: true })
    const { group } = await call('POST groups', { name: 'Reviewers of Bea' })
    await call(`POST groups/${group.id}/members`, { add: [{ user: user.id }] })
    await call('POST subscriptions/harbour-modeler/users', { members: [{ group: group.id }], role: 'user' })
    const page = await as(d.admin, '/people?service=SERVICE_MODELER&search=bea')
    await page.setViewportSize({ width: 1360, height: 800 })
    await page.getByText('through Reviewers of Bea').waitFor()
    await audit(page, 'people-of-service')

    await call(`POST groups/${group.id}/members`, { remove: [{ user: user.id }] })
    await go(page, '/workbench/changes')
    await page.getByText('Bea is no longer a direct member of Reviewers of Bea').waitFor()
    await audit(page, 'changes-deletion')

    const { users } = await call(`GET users?search=${d.editor.email}`)
    await go(page, `/workbench/access?subject=user:${users[0].id}`)
    await page.getByRole('button', { name: 'Export CSV' }).waitFor()
    await settled(page)
    assert.equal(await page.getByRole('row', { name: /Motor claims/ }).count(), 1)
    assert.match(await page.getByRole('row').nth(1).textContent(), /Harbour Insurance/)
    await audit(page, 'review-portal')
    const loading = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Export CSV' }).click()
    assert.match(readFileSync(await (await loading).path(), 'utf8'), /,Motor claims.*,Lena Vogt \(lena.vogt@harbour.example\)\r\n/)
  })
