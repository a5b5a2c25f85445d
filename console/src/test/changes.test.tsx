// Comparisons and undos that end early, which a real server cannot be made to do on cue.
import { screen } from '@testing-library/react'
import userEvent from '@testing-library/user-event'
import { http, HttpResponse } from 'msw'
import { expect, test } from 'vitest'
import { answer, lines, serveWith, visit } from './page'

const server = serveWith()
const compare = '/pemba/v1/access/compare'
const compared = '/workbench/changes?view=access&from=1'
const counted = {
  permissions: [{ resourceType: 'model', permission: 'edit', lost: '30', resources: '1' }],
  totals: [{ kind: 'KIND_LOST', subjectType: 'user', subjects: '30', subjectIds: ['ann'], permissions: ['model#edit'], resources: '1' }],
}

test.each([
  ['ends without a summary', lines(compare, [{ progress: { resources: '5' } }])],
  ['stops advancing', lines(compare, [{ summary: { limit: 'too many subjects', cursor: 'a' } }])],
  ['leaves out stores', lines(compare, [{ summary: { complete: true, coverage: { moreRelated: 1 } } }])],
  ['fails', answer(compare, { code: 8, message: 'busy' }, 429)],
])('a comparison that %s is incomplete', async (_, handler) => {
  server.use(handler)
  visit(compared)
  expect(await screen.findByText('The comparison is incomplete')).toBeVisible()
  expect(screen.queryByText(/No difference/)).toBeNull()
})

test('a comparison that fails for a related store is incomplete', async () => {
  server.use(http.post<never, { storeId?: string }>('*' + compare, async ({ request }) => {
    if ((await request.json()).storeId) return HttpResponse.json({ code: 8, message: 'busy' }, { status: 429 })
    return HttpResponse.json({ result: { summary: { complete: true, coverage: { related: [{ storeId: 'other' }] } } } })
  }))
  visit(compared)
  expect(await screen.findByText('The comparison is incomplete')).toBeVisible()
  expect(screen.queryByText(/No difference/)).toBeNull()
})

test('a running comparison shows its progress and what it has found', async () => {
  const example = { kind: 'KIND_LOST', resource: { objectType: 'model', objectId: 'a' }, permission: 'edit', subject: { objectType: 'user', objectId: 'ann' } }
  const messages = [{ differences: [example] }, { progress: { resources: '1200', total: '4800', partial: counted } }]
  const line = new TextEncoder().encode(messages.map((result) => JSON.stringify({ result }) + '\n').join(''))
  server.use(http.post('*' + compare, () => new HttpResponse(new ReadableStream({ start: (c) => c.enqueue(line) }))))
  visit(compared)
  expect(await screen.findByText('Comparing: 1,200 of 4,800 resources')).toBeVisible()
  expect(screen.getByRole('progressbar')).toHaveAttribute('aria-valuenow', '25')
  expect(screen.getByText('At least 30 users lose model#edit on at least 1 resource.')).toBeVisible()
  expect(screen.getByRole('button', { name: 'user:ann loses edit on model:a' })).toBeVisible()
})

test('a continued comparison adds its counts, except subjects', async () => {
  server.use(http.post<never, { cursor: string }>('*' + compare, async ({ request }) => {
    const end = (await request.json()).cursor ? { complete: true } : { cursor: 'a' }
    return HttpResponse.json({ result: { summary: { ...end, ...counted } } })
  }))
  visit(compared)
  expect(await screen.findByText('At least 30 users lose model#edit on 2 resources.')).toBeVisible()
  expect(screen.getByText('60 grants removed on 2 resources')).toBeVisible()
})

test('an interrupted undo is not reported as done', async () => {
  server.use(
    answer('/pemba/v1/changes/list', { changes: [{ revision: '7', deleted: '2000' }] }),
    answer('/pemba/v1/changes/plan-undo', { summary: { restored: '2000' }, plan: { digest: 'd' } }),
    lines('/pemba/v1/changes/undo', [{ summary: { restored: '1000' }, remaining: '1000' }]),
  )
  visit('/workbench/changes')
  await userEvent.click(await screen.findByRole('button', { name: 'Undo revision 7' }))
  await screen.findByText('2,000 relationships will be restored.')
  await userEvent.click(screen.getByRole('button', { name: 'Undo' }))
  expect(await screen.findByText(/Select Undo again to continue/)).toBeVisible()
  expect(screen.queryByText('Changes undone')).toBeNull()
})

test('an undo that skips everything can be recorded', async () => {
  const summary = { conflicted: '1', conflicts: [{ revision: '8' }] }
  server.use(
    answer('/pemba/v1/changes/list', { changes: [{ revision: '7', deleted: '1' }] }),
    answer('/pemba/v1/changes/plan-undo', { summary, plan: { digest: 'd' }, onlyRecords: true }),
  )
  visit('/workbench/changes')
  await userEvent.click(await screen.findByRole('button', { name: 'Undo revision 7' }))
  expect(await screen.findByText(/to record this undo/)).toBeVisible()
  expect(screen.getByRole('button', { name: 'Record only' })).toBeEnabled()
})

test('an undo warns of earlier undos that overlap it', async () => {
  server.use(
    answer('/pemba/v1/changes/list', { changes: [{ revision: '7', deleted: '2' }] }),
    answer('/pemba/v1/changes/plan-undo', { summary: { restored: '2', unfinishedUndos: ['5..6'], expiredUndos: ['3'] }, plan: { digest: 'd' } }),
  )
  visit('/workbench/changes')
  await userEvent.click(await screen.findByRole('button', { name: 'Undo revision 7' }))
  expect(await screen.findByText(/undo of revision 5\.\.6 overlaps/)).toBeVisible()
  expect(screen.getByText(/may reinstate changes of revision 3,/)).toBeVisible()
})

test('a possible leaver is skipped until included', async () => {
  const included = { restored: '2' }
  const subject = { objectType: 'user', objectId: 'eve' }
  const lost = { resource: { objectType: 'model', objectId: 'b' }, relation: 'viewer', subject: { object: subject } }
  const conflicts = [{ relationship: lost, revision: '8', leaver: true }]
  const skipped = { restored: '1', conflicted: '1', conflicts, possibleLeaverCount: '1', possibleLeavers: [{ subject, lost, revision: '8' }] }
  server.use(
    answer('/pemba/v1/changes/list', { changes: [{ revision: '7', deleted: '2' }] }),
    http.post<never, { selection: { includedSubjects?: string[] } }>('*/pemba/v1/changes/plan-undo', async ({ request }) => {
      const { selection } = await request.json()
      return HttpResponse.json({ summary: selection.includedSubjects?.includes('user:eve') ? included : skipped, plan: { digest: 'd' } })
    }),
  )
  visit('/workbench/changes')
  await userEvent.click(await screen.findByRole('button', { name: 'Undo revision 7' }))
  expect(await screen.findByText(/Skipped because the subject may have left/)).toBeVisible()
  await userEvent.click(screen.getByRole('button', { name: 'Include user:eve' }))
  expect(await screen.findByText('The undo also restores the access of user:eve.')).toBeVisible()
})
