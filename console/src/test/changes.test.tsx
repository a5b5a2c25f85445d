// Comparisons and undos that end early, which a real server cannot be made to do on cue.
import { screen } from '@testing-library/react'
import userEvent from '@testing-library/user-event'
import { http, HttpResponse } from 'msw'
import { expect, test } from 'vitest'
import { answer, lines, serveWith, visit } from './page'

const server = serveWith()
const compare = '/pemba/v1/access/compare'
const compared = '/workbench/changes?view=access&from=1'

test.each([
  ['ends without a summary', lines(compare, [{ progress: { resources: '5' } }])],
  ['stops advancing', lines(compare, [{ summary: { limit: 'too many subjects', cursor: 'a' } }])],
  ['fails', answer(compare, { code: 8, message: 'busy' }, 429)],
])('a comparison that %s is incomplete', async (_, handler) => {
  server.use(handler)
  visit(compared)
  expect(await screen.findByText('The comparison is incomplete')).toBeVisible()
  expect(screen.queryByText(/Nobody gains|Complete,/)).toBeNull()
})

test('a running comparison shows its progress', async () => {
  const line = new TextEncoder().encode(JSON.stringify({ result: { progress: { resources: '1200', differences: '3' } } }) + '\n')
  server.use(http.post('*' + compare, () => new HttpResponse(new ReadableStream({ start: (c) => c.enqueue(line) }))))
  visit(compared)
  expect(await screen.findByText('Comparing: 1,200 resources examined, 3 differences so far')).toBeVisible()
})

test('a continued comparison adds its counts, except subjects', async () => {
  server.use(http.post<never, { cursor: string }>('*' + compare, async ({ request }) => {
    const end = (await request.json()).cursor ? { complete: true } : { cursor: 'a' }
    return HttpResponse.json({ result: { summary: { ...end, permissions: [{ resourceType: 'model', permission: 'edit', lost: '3', subjects: '3', resources: '1' }] } } })
  }))
  visit(compared)
  expect(await screen.findByRole('row', { name: 'model#edit 0 6 0 ≥ 3 2' })).toBeVisible()
})

test('an interrupted undo is not reported as done', async () => {
  server.use(
    answer('/pemba/v1/changes/list', { changes: [{ revision: '7', deleted: '2000' }] }),
    answer('/pemba/v1/changes/plan-undo', { summary: { restored: '2000' } }),
    lines('/pemba/v1/changes/undo', [{ summary: { restored: '1000' }, remaining: '1000' }]),
  )
  visit('/workbench/changes')
  await userEvent.click(await screen.findByRole('button', { name: 'Undo revision 7' }))
  await screen.findByText('2,000 relationships will be restored.')
  await userEvent.click(screen.getByRole('button', { name: 'Undo' }))
  expect(await screen.findByText(/Select Undo again to continue/)).toBeVisible()
  expect(screen.queryByText('The changes are undone')).toBeNull()
})
