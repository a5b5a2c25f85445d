import { screen, waitFor, within } from '@testing-library/react'
import userEvent from '@testing-library/user-event'
import { http, HttpResponse } from 'msw'
import { expect, test } from 'vitest'
import { answer, lines, refused, serveWith, visit } from './page'

const server = serveWith()
const me = { portal: true, person: { id: 'ada' }, companyId: 'acme', companyPermissions: ['list_users', 'deactivate_user'] }
const person = (id: string, givenName = id) => ({ id, givenName, email: `${id}@acme.example` })
const press = async (name: string, where: Pick<typeof screen, 'findByRole'> = screen) =>
  userEvent.click(await where.findByRole('button', { name }))
const tick = async (name: string) => userEvent.click(await screen.findByLabelText(`Select ${name}`))
const listed = (group: HTMLElement) => [...group.querySelectorAll('li')].map((li) => li.textContent.trim())

/** people serves a list that can be searched, and returns the ids of those who get deactivated. */
function people(all: ReturnType<typeof person>[]): string[] {
  const deactivated: string[] = []
  server.use(
    answer('/portal/v1/me', me),
    answer('/portal/v1/subscriptions', {}),
    http.get('*/portal/v1/users', ({ request }) => {
      const users = all.filter((u) => u.id.includes(new URL(request.url).searchParams.get('search') ?? ''))
      return HttpResponse.json({ users, page: { total: String(users.length) } })
    }),
    http.post<{ id: string }>('*/portal/v1/users/:id/deactivate', ({ params }) => {
      if (params.id === 'boss') return HttpResponse.json(refused(9, 'the last administrator'), { status: 400 })
      deactivated.push(params.id)
      return HttpResponse.json({})
    }),
  )
  visit('/people')
  return deactivated
}

test('Deactivate names a user whom the search hides, before and after', async () => {
  const deactivated = people([person('cai'), person('bea', '<b>`Bea`</b>'), person('boss')])
  for (const name of ['cai', '<b>`Bea`</b>', 'boss']) await tick(name)
  await userEvent.type(screen.getByRole('searchbox'), 'cai')
  expect(await screen.findByText('2 not shown in the list')).toBeVisible()
  await press('Deactivate')
  const dialog = await screen.findByRole('dialog')
  expect(listed(within(dialog).getByRole('group', { name: /^3 users will lose/ }))).toEqual([
    '<b>`Bea`</b> bea@acme.example not shown in the list',
    'boss boss@acme.example not shown in the list',
    'cai cai@acme.example',
  ])
  await press('Deactivate', within(dialog))
  expect(listed(await screen.findByRole('group', { name: 'Deactivated:' }))).toEqual([
    '<b>`Bea`</b> bea@acme.example',
    'cai cai@acme.example',
  ])
  expect(within(dialog).getByRole('alert')).toHaveTextContent('boss (boss@acme.example): the last administrator')
  expect(deactivated).toEqual(['cai', 'bea'])
})

test('Cancel keeps the selection and returns the focus; after an action the list gets it', async () => {
  people([person('bea'), person('cai')])
  await tick('bea')
  await press('Deactivate')
  await press('Cancel')
  await waitFor(() => expect(screen.getByRole('button', { name: 'Deactivate' })).toHaveFocus())
  await press('Deactivate')
  await press('Deactivate', within(await screen.findByRole('dialog')))
  await screen.findByText('Deactivated:')
  await userEvent.keyboard('{Escape}')
  await waitFor(() => expect(screen.getByRole('region', { name: 'Users (scrollable)' })).toHaveFocus())
  expect(screen.queryByRole('region', { name: 'Selected users' })).toBeNull()
})

test('a selection outlasts a search that finds nobody', async () => {
  people([person('bea')])
  await tick('bea')
  await userEvent.type(screen.getByRole('searchbox'), 'zed')
  await screen.findByRole('button', { name: 'Clear filter' })
  expect(screen.getByRole('region', { name: 'Selected users' })).toHaveTextContent('1 selected1 not shown in the listbea')
})

test('a relationship on another page is named before and after it is deleted', async () => {
  const relationship = (id: number) => ({
    resource: { objectType: 'model', objectId: 'm' },
    relation: 'editor',
    subject: { object: { objectType: 'user', objectId: `u${id}` } },
  })
  server.use(
    lines(
      '/v1/relationships/read',
      Array.from({ length: 101 }, (_, i) => ({ readAt: { token: 't' }, relationship: relationship(i) })),
    ),
    answer('/pemba/v1/access/plan-write', { plan: { digest: 'd', deleted: '1' } }),
    answer('/v1/relationships/write', { writtenAt: { token: 't' } }),
  )
  visit('/workbench/relationships?filter=model')
  await tick('model:m#editor@user:u0')
  await userEvent.click(screen.getByText('Next'))
  await screen.findByText('1 not shown in the list')
  await press('Delete 1 selected')
  const dialog = await screen.findByRole('dialog')
  expect(listed(within(dialog).getByRole('group', { name: 'Selected rows' }))).toEqual(['model:m#editor@user:u0  not shown in the list'])
  await screen.findByText('1 relationship would be deleted.')
  await press('Delete', within(dialog))
  expect((await screen.findByText('The relationship was deleted.')).closest('[role=alert]')).toHaveTextContent('model:m#editor@user:u0')
})

test('Import shows an example, and names the command for other formats', async () => {
  visit('/workbench/relationships')
  await press('Import')
  expect(await screen.findByText('document:plan#viewer@user:bo')).toBeVisible()
  expect(screen.getByText('pemba relationship import FILE')).toBeVisible()
})
