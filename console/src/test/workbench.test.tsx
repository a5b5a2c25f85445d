import { screen, within } from '@testing-library/react'
import userEvent from '@testing-library/user-event'
import { expect, test, vi } from 'vitest'
import { answer, lines, refused, serveWith, visit } from './page'

const server = serveWith()
const user = (id: string) => ({ object: { objectType: 'user', objectId: id }, optionalRelation: '' })
const relationship = (id: string) => ({ resource: { objectType: 'model', objectId: 'claims' }, relation: 'editor', subject: user(id), optionalCaveat: null, optionalExpiresAt: null })

const check = '/workbench/check?subject=user%3Amaria&permission=edit&resource=model%3Aclaims'
const explain = '/pemba/v1/permissions/explain'

test('relationships: nothing chosen asks for a type first', async () => {
  visit('/workbench/relationships')
  expect(await screen.findByText('Choose a type or enter a filter')).toBeVisible()
  expect(await screen.findByRole('button', { name: 'model' })).toBeVisible()
})

test('relationships: rows, and their number', async () => {
  server.use(lines('/v1/relationships/read', ['maria', 'ben'].map((id) => ({ readAt: { token: 't' }, relationship: relationship(id), afterResultCursor: { token: 'c' } }))))
  visit('/workbench/relationships?filter=model')
  expect(await screen.findByText('user:maria')).toBeVisible()
  expect(screen.getByText('2 rows')).toBeVisible()
  expect(screen.getByRole('table', { name: 'Relationships' })).toHaveAttribute('aria-rowcount', '3')
})

test('relationships: nothing matches', async () => {
  server.use(lines('/v1/relationships/read', []))
  visit('/workbench/relationships?filter=model%3Anone')
  expect(await screen.findByText('No matching relationships')).toBeVisible()
})

test('relationships: a failure says what, with the request id', async () => {
  server.use(answer('/v1/relationships/read', refused(13, 'the disk is on fire'), 500))
  visit('/workbench/relationships?filter=model')
  expect(await screen.findByText('The disk is on fire.')).toBeVisible()
  expect(screen.getByText('r-1')).toBeVisible()
  expect(screen.getByRole('button', { name: 'Try again' })).toBeVisible()
})

test('relationships: what is not allowed is not a failure', async () => {
  server.use(answer('/v1/relationships/read', refused(7, 'no'), 403))
  visit('/workbench/relationships?filter=model')
  expect(await screen.findByText('Access denied')).toBeVisible()
})

test('check: a grant is said in a word and a sentence', async () => {
  server.use(answer(explain, {
    checkedAt: { token: 't' }, permissionship: 'PERMISSIONSHIP_HAS_PERMISSION',
    steps: [
      { kind: 'KIND_SET', permissionship: 'PERMISSIONSHIP_HAS_PERMISSION', resource: { objectType: 'model', objectId: 'claims' }, relation: 'edit', children: [1] },
      { kind: 'KIND_RELATIONSHIP', permissionship: 'PERMISSIONSHIP_HAS_PERMISSION', stored: true, relationship: relationship('maria'), answeredBy: null, children: [] },
    ],
  }))
  visit(check)
  expect(await screen.findByText('✓ Granted')).toBeVisible()
  expect(screen.getByText('user:maria is editor of model:claims.')).toBeVisible()
  expect(screen.getAllByRole('treeitem')).toHaveLength(2)
  expect(await screen.findByText(/revision 42/)).toBeVisible()
})

test('check: a refusal offers what would turn it', async () => {
  server.use(answer(explain, {
    checkedAt: { token: 't' }, permissionship: 'PERMISSIONSHIP_NO_PERMISSION', steps: [{ kind: 'KIND_SET', permissionship: 'PERMISSIONSHIP_NO_PERMISSION' }],
    remedies: [{ changes: [{ operation: 'OPERATION_TOUCH', relationship: relationship('maria') }] }],
  }))
  visit(check)
  expect(await screen.findByText('✕ Not granted')).toBeVisible()
  expect(screen.getByRole('button', { name: 'Apply: add model:claims#editor@user:maria' })).toBeVisible()
})

test('check: a refusal by type says who can be let in, and how much is not shown', async () => {
  const reason = 'model#edit cannot contain a subject of type service: the schema allows only: user'
  server.use(answer(explain, {
    checkedAt: { token: 't' }, permissionship: 'PERMISSIONSHIP_NO_PERMISSION', stepsLeftOut: 70,
    steps: [{ kind: 'KIND_SET', permissionship: 'PERMISSIONSHIP_NO_PERMISSION', reason }],
  }))
  visit(check)
  expect(await screen.findByText(`No relationship can grant it: ${reason}.`, { exact: false })).toBeVisible()
  expect(screen.getByText('70 more steps are not shown.')).toBeVisible()
})

test('check: of an explanation through very many groups a part is drawn, and each step can be reached', async () => {
  const many = 10_000
  const heights = [vi.spyOn(HTMLElement.prototype, 'clientHeight', 'get').mockReturnValue(600), vi.spyOn(HTMLElement.prototype, 'offsetHeight', 'get').mockReturnValue(32)] // of the tree, and of a row
  const permissionship = 'PERMISSIONSHIP_NO_PERMISSION' as const
  server.use(answer(explain, {
    checkedAt: { token: 't' }, permissionship,
    steps: [{ permissionship, children: Array.from({ length: many }, (_, i) => i + 1) }, ...Array.from({ length: many }, (_, i) => ({ permissionship, resource: { objectType: 'group', objectId: `g${i}` }, relation: 'member' }))],
  }))
  visit(check)
  const question = (await screen.findAllByRole('treeitem'))[0]
  expect(screen.getAllByRole('treeitem').length).toBeLessThan(100)
  question?.focus()
  await userEvent.keyboard('{End}')
  expect(document.activeElement).toHaveTextContent(`group:g${many - 1}#member`)
  expect(document.activeElement).toHaveAttribute('aria-posinset', String(many))
  expect(document.activeElement).toHaveAttribute('aria-setsize', String(many))
  expect(document.activeElement).toHaveAttribute('aria-level', '2')
  await userEvent.type(screen.getByRole('searchbox', { name: 'Find a step' }), 'g4711#')
  expect(screen.getAllByRole('treeitem').map((x) => x.textContent)).toEqual([expect.any(String), expect.stringContaining('group:g4711#member')])
  for (const h of heights) h.mockRestore()
})

test('check: a limit is not an answer, and says which', async () => {
  server.use(answer(explain, { checkedAt: { token: 't' }, undecided: 'deeper than 50 steps', steps: [{ kind: 'KIND_SET' }] }))
  visit(check)
  expect(await screen.findByText('! The check could not be decided')).toBeVisible()
  expect(screen.getByText('deeper than 50 steps')).toBeVisible()
})

test('check: what it depends on is named', async () => {
  server.use(answer(explain, {
    checkedAt: { token: 't' }, permissionship: 'PERMISSIONSHIP_CONDITIONAL_PERMISSION', partialCaveatInfo: { missingRequiredContext: ['ip', 'hour'] }, steps: [{ kind: 'KIND_SET' }],
  }))
  visit(check)
  expect(await screen.findByText('? Depends on ip and hour')).toBeVisible()
})

test('who can: conditional ones and everybody are marked', async () => {
  server.use(lines('/v1/permissions/subjects', [
    { lookedUpAt: { token: 't' }, subject: { subjectObjectId: 'maria', permissionship: 'LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION', partialCaveatInfo: { missingRequiredContext: ['ip'] } } },
    { lookedUpAt: { token: 't' }, subject: { subjectObjectId: '*', permissionship: 'LOOKUP_PERMISSIONSHIP_HAS_PERMISSION' }, excludedSubjects: [{ subjectObjectId: 'ben' }, { subjectObjectId: 'maria' }] },
  ]))
  visit('/workbench/who?resource=model%3Aclaims&permission=edit&subject=user')
  expect(await screen.findByText('depends on ip')).toBeVisible()
  expect(screen.getByText('everyone except user:ben and user:maria')).toBeVisible()
  expect(screen.getByText('2 found')).toBeVisible()
})

test('who can: another round, and another question, begin anew', async () => {
  const found = (...ids: string[]) => lines('/v1/permissions/subjects', ids.map((id) => ({ lookedUpAt: { token: 't' }, subject: { subjectObjectId: id, permissionship: 'LOOKUP_PERMISSIONSHIP_HAS_PERMISSION' } })))
  server.use(found('maria', 'ben'))
  visit('/workbench/who?resource=model%3Aclaims&permission=edit&subject=user')
  expect(await screen.findByText('2 found')).toBeVisible()
  server.use(found('ben', 'zoe'))
  await userEvent.click(screen.getByRole('button', { name: 'Refresh' }))
  expect(await screen.findByText('user:zoe')).toBeVisible()
  expect(screen.getByText('2 found')).toBeVisible()
  expect(screen.queryByText('user:maria')).toBeNull()

  server.use(found('cai'))
  await userEvent.clear(screen.getByRole('combobox', { name: 'Resource' }))
  await userEvent.type(screen.getByRole('combobox', { name: 'Resource' }), 'model:other')
  await userEvent.click(screen.getByRole('button', { name: 'Look up' }))
  expect(await screen.findByText('1 found')).toBeVisible()
  expect(screen.queryByText('user:ben')).toBeNull()
})

test('relationships: deleting those that are selected asks for them alone', async () => {
  server.use(lines('/v1/relationships/read', ['maria', 'ben', 'zoe'].map((id) => ({ readAt: { token: 't' }, relationship: relationship(id), afterResultCursor: { token: 'c' } }))))
  visit('/workbench/relationships?filter=model')
  for (const id of ['maria', 'ben']) await userEvent.click(await screen.findByRole('checkbox', { name: new RegExp(`user:${id}`) }))
  await userEvent.click(screen.getByRole('button', { name: 'Delete 2 selected' }))
  expect(await screen.findByRole('dialog', { name: 'Delete 2 relationships?' })).toBeVisible()
})

test('what the portal alone writes is not offered to be written', async () => {
  server.use(
    answer('/portal/v1/me', { portal: true, person: { id: 'ada', givenName: 'Ada' }, companyId: 'acme', workbench: 'ACCESS_ADMIN', operations: 'ACCESS_ADMIN', reservedTypes: ['model'] }),
    answer('/portal/v1/objects', { objects: [{ object: 'model:claims', name: 'Motor claims' }] }),
    answer('/portal/v1/workspaces/claims', { workspace: { id: 'claims', name: 'Motor claims', subscriptionId: 'm' } }),
    answer(explain, { checkedAt: { token: 't' }, permissionship: 'PERMISSIONSHIP_NO_PERMISSION', steps: [{ kind: 'KIND_SET' }], remedies: [{ changes: [{ operation: 'OPERATION_TOUCH', relationship: relationship('maria') }] }] }),
  )
  visit(check)
  expect(await screen.findByRole('button', { name: 'Make editor: Editor of Motor claims' })).toBeVisible()
  expect(screen.queryByRole('button', { name: /^Apply:/ })).toBeNull()
})

test('a backup that needs a key says so before it is begun', async () => {
  server.use(answer('/portal/v1/me', { portal: true, operator: 'ops', workbench: 'ACCESS_ADMIN', operations: 'ACCESS_ADMIN' }), answer('/pemba/console/v1/backups/list', { directory: '/backups', encrypted: false }))
  visit('/ops/backups')
  expect(await screen.findByRole('button', { name: 'Back up now' })).toHaveAttribute('aria-disabled', 'true')
  expect(screen.getByText(/sealed documents, which leave the server only encrypted/)).toBeVisible()
})

test('an address that does not exist says so', async () => {
  visit('/no/such')
  expect(await screen.findByRole('heading', { level: 1, name: 'Page not found' })).toBeVisible()
})

async function startFromLiveSchema(schemaText: string) {
  server.use(answer('/pemba/console/v1/sandbox/start', { files: { schemaText } }))
  visit('/workbench/sandbox')
  await userEvent.click(await screen.findByRole('tab', { name: 'Relationships' }))
  await userEvent.click(screen.getByRole('button', { name: 'Start from live schema' }))
  await userEvent.click(await within(await screen.findByRole('dialog')).findByRole('button', { name: 'Start from live schema' }))
}

test('sandbox: the copied live schema is shown', async () => {
  await startFromLiveSchema('definition robot {}')
  expect(await screen.findByRole('tabpanel', { name: 'Schema' })).toHaveTextContent('definition robot {}')
})

test('sandbox: without a live schema, it says so and keeps the draft', async () => {
  await startFromLiveSchema('')
  expect(await screen.findByText('The server has no schema. The sandbox is unchanged.')).toBeVisible()
  await userEvent.click(screen.getByRole('tab', { name: 'Schema' }))
  expect(await screen.findByRole('tabpanel', { name: 'Schema' })).toHaveTextContent('definition user')
})
