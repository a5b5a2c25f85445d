import { audit, go, scenario } from './harness.mjs'

const schema = `definition user {}
definition vault {
  relation old: user
  relation new: user
  permission both = old & new
}`

const touch = (id) => ({
  operation: 'OPERATION_TOUCH',
  relationship: { resource: { objectType: 'vault', objectId: id }, relation: 'old', subject: { object: { objectType: 'user', objectId: 'ana' } } },
})

/** suspension: every page shows a suspension for as long as it lasts. */
export const suspension = () => scenario(['--max-import-relationships', '2'], async ({ server, page, browser }) => {
  browser.expect(/404|501/) // a server without the portal
  await server.api('/v1/schema/write', { schema })
  await server.api('/v1/relationships/write', { updates: ['a', 'b', 'c'].map(touch) })
  await go(page, '/ops/cluster', 'Cluster')
  const banner = page.getByRole('status').filter({ hasText: 'Checks are suspended' })

  // The first batch of a move that is too large to be atomic.
  await server.api('/pemba/v1/relationships/move', { resourceType: 'vault', fromRelation: 'old', toRelation: 'new', optionalLimit: 1 }, { 'Pemba-Suspend': 'true' })
  await banner.getByText('vault#both are suspended because a large move is incomplete').waitFor({ timeout: 30_000 })
  await banner.getByText('pemba schema end-suspension', { exact: true }).waitFor()
  await audit(page, 'suspension')
  await go(page, '/workbench/relationships', 'Relationships')
  await banner.waitFor()

  const refusal = 'the schema replaces parts; name them with --part PATTERN'
  await page.route('**/schema/review', (route) => route.fulfill({ json: { blocked: true, refusal, renameRefusals: [refusal], notes: [refusal] } }))
  await go(page, '/workbench/schema', 'Schema')
  await page.locator('.cm-content').click()
  await page.keyboard.press('Control+End')
  await page.keyboard.insertText('\ndefinition moon {}')
  await page.getByRole('button', { name: 'Review changes Blocked' }).click()
  await page.getByText('The schema replaces parts.').nth(2).waitFor()
  await audit(page, 'suspension-schema')

  await server.api('/pemba/v1/suspensions/end', {})
  await banner.waitFor({ state: 'detached', timeout: 30_000 })

  const remedy = 'wait for it, or run it again with the same input and --suspend if it has stopped'
  await page.route('**/suspensions/list', (route) => route.fulfill({ json: { suspensions: [{ description: 'a store is suspended', remedy }] } }))
  await go(page, '/workbench/check', 'Check')
  await banner.getByText('A store is suspended. Wait for it.').waitFor()
  await audit(page, 'suspension-store')
  await banner.getByText('Details').click()
  await banner.getByText('--suspend').waitFor()
})
