// Plans and their results, in the cases that a real server cannot be made to produce on cue.
import { screen, within } from '@testing-library/react'
import userEvent from '@testing-library/user-event'
import { http, HttpResponse } from 'msw'
import { expect, test } from 'vitest'
import { parseRelationship } from '../lib/relationship'
import { answer, lines, serveWith, visit } from './page'

const server = serveWith()
const relationship = parseRelationship('model:a#editor@user:ann')
const planWrite = '/pemba/v1/access/plan-write'
const planUndo = '/pemba/v1/changes/plan-undo'
const deleteMatching = '/pemba/v1/transactions/delete-matching'
const compare = '/pemba/v1/access/compare'

/** inTurn answers with each reply once, and then with the last. It returns the requests so far. */
function inTurn(path: string, ...replies: object[]): unknown[] {
  const requests: unknown[] = []
  server.use(
    http.post('*' + path, async ({ request }) => {
      const reply = replies[requests.length] ?? replies.at(-1) ?? {}
      requests.push(await request.json())
      return HttpResponse.json(reply, { status: 'code' in reply ? 409 : 200 })
    }),
  )
  return requests
}

const aborted = (reason: string, metadata = {}) => ({
  code: 10,
  message: 'aborted',
  details: [{ '@type': 'google.rpc.ErrorInfo', reason, metadata }],
})
const deleting = (n: number, more = {}) => ({ plan: { deleted: String(n), digest: `d${n}`, readAt: { token: `t${n}` }, ...more } })
const press = async (name: string | RegExp) => userEvent.click(await screen.findByRole('button', { name }))

function visitRows() {
  server.use(lines('/v1/relationships/read', [{ readAt: { token: 't' }, relationship }]))
  visit('/workbench/relationships?filter=model')
}

async function deleteAll(n: number) {
  visitRows()
  await press('Delete all matching')
  await screen.findByText(`${n} relationships would be deleted.`)
}

test('a changed plan needs another confirmation, and Undo then selects the whole change', async () => {
  inTurn(planWrite, deleting(2), deleting(501))
  const deletes = inTurn(deleteMatching, aborted('PLAN_CHANGED'), { deleted: '501' })
  const undos = inTurn(planUndo, { summary: { restored: '501', revisions: '2' }, plan: { digest: 'u' } })
  await deleteAll(2)
  await userEvent.dblClick(screen.getByRole('button', { name: 'Delete' }))
  expect(await screen.findByRole('alert', { name: 'The plan has changed' })).toHaveFocus()
  expect(screen.getByText('501 relationships would be deleted.')).toBeVisible()
  expect(deletes).toHaveLength(1)
  await press('Delete')
  await press('Undo')
  await screen.findByText('501 relationships will be restored.')
  expect(deletes).toMatchObject([{ expectedDigest: 'd2' }, { expectedDigest: 'd501' }])
  expect(undos).toEqual([{ selection: { revisions: [{ first: '7' }], whole: true } }])
  expect(screen.queryByRole('button', { name: /^Select only/ })).toBeNull()
})

test('selected rows are not deleted if their plan has changed', async () => {
  inTurn(planWrite, deleting(1), deleting(1, { digest: 'another caveat' }))
  const writes = inTurn('/v1/relationships/write', {})
  visitRows()
  await userEvent.click(await screen.findByRole('checkbox', { name: /user:ann/ }))
  await press('Delete 1 selected')
  await screen.findByText('1 relationship would be deleted.')
  await press('Delete')
  await screen.findByText('The plan has changed')
  expect(writes).toEqual([])
})

test('a delete that fails halfway is reported, and its rest is planned', async () => {
  inTurn(planWrite, deleting(30), deleting(20))
  inTurn(deleteMatching, aborted('PLAN_CHANGED', { last_written_at: 't', relationships_deleted_count: '10' }))
  await deleteAll(30)
  await press('Delete')
  expect(await within(screen.getByRole('dialog')).findByText(/^It has changed 10 relationships. aborted/i)).toBeVisible()
  expect(screen.getByText('20 relationships would be deleted.')).toBeVisible()
  expect(screen.queryByText(/wrote nothing/)).toBeNull()
  expect(screen.getByText('10 relationships deleted.')).toBeVisible()
  expect(screen.getByRole('button', { name: 'Undo' })).toBeVisible()
})

test('a delete without a safe order can suspend checks', async () => {
  inTurn(planWrite, deleting(30))
  server.use(
    http.post('*' + deleteMatching, ({ request }) =>
      request.headers.has('Pemba-Suspend')
        ? HttpResponse.json({ deleted: '30' })
        : HttpResponse.json({ ...aborted('NO_SAFE_ORDER'), code: 9 }, { status: 400 }),
    ),
  )
  await deleteAll(30)
  await press('Delete')
  await userEvent.click(await screen.findByRole('checkbox', { name: 'Suspend checks meanwhile' }))
  await screen.findByText('30 relationships would be deleted.')
  await press('Delete')
  expect(await screen.findByText('30 relationships deleted.')).toBeVisible()
})

test('a delete by filter can be stopped', async () => {
  inTurn(planWrite, deleting(30), deleting(20))
  server.use(http.post('*' + deleteMatching, () => new Promise<never>(() => undefined)))
  await deleteAll(30)
  await press('Delete')
  await press('Stop')
  expect(await within(screen.getByRole('dialog')).findByText(/The change was stopped/)).toBeVisible()
  expect(screen.getByText('20 relationships would be deleted.')).toBeVisible()
})

test.each([
  ['does not finish', { limit: 'too many subjects' }, true],
  ['finds only losses', { complete: true, totals: [{ kind: 'KIND_LOST', subjectType: 'user', subjects: '1' }] }, false],
])('a delete of exclusions whose comparison %s', async (_, summary, warns) => {
  inTurn(planWrite, deleting(2, { deletesMayGrant: true }))
  const comparisons = inTurn(compare, { result: { summary } })
  await deleteAll(2)
  await screen.findByRole('group', { name: 'What was compared' })
  expect(screen.queryByRole('alert', { name: /access$/ }) !== null).toBe(warns)
  expect(comparisons).toMatchObject([{ consistency: { atExactSnapshot: { token: 't2' } } }])
})

test('the Undo of an import selects its own revision', async () => {
  inTurn(planWrite, { plan: { added: '1', digest: 'd', linked: true, examples: [{ operation: 'OPERATION_CREATE', relationship }] } })
  inTurn('/pemba/v1/transactions/import-updates', { written: '1' })
  const undos = inTurn(planUndo, { summary: { deleted: '1' }, plan: { digest: 'u' } })
  visitRows()
  await press('Import')
  await userEvent.click(screen.getByRole('textbox', { name: 'Or paste them' }))
  await userEvent.paste('model:a#editor@user:ann')
  await screen.findByText('1 relationship would be added.')
  await press('Import 1')
  await press('Undo')
  await screen.findByText('1 relationship will be deleted.')
  expect(undos).toEqual([{ selection: { revisions: [{ first: '7' }], whole: true } }])
})

test('the button and the result of an import count a repeated line alike', async () => {
  const refused = [{ index: '2', reason: 'no such relation' }]
  inTurn(planWrite, { plan: { added: '1', digest: 'd' }, refused })
  inTurn('/pemba/v1/transactions/import-updates', { written: '2', refused })
  visitRows()
  await press('Import')
  await userEvent.click(screen.getByRole('textbox', { name: 'Or paste them' }))
  await userEvent.paste('model:a#editor@user:ann\nmodel:a#editor@user:ann\nmodel:a#nosuch@user:ann')
  await screen.findByText('1 relationship would be added.')
  await press('Import 2')
  expect(await screen.findByText('2 of 3 done')).toBeVisible()
})

async function undoRow() {
  server.use(answer('/pemba/v1/changes/list', { changes: [{ revision: '7', deleted: '1' }] }))
  visit('/workbench/changes')
  await press('Undo revision 7')
}

test('requests without effect can be included in an undo', async () => {
  const kept = { conflicted: '1', conflicts: [{ relationship, revision: '8', ineffective: true }] }
  inTurn(planUndo, { summary: kept, plan: { digest: 'none' } }, { summary: { restored: '1' }, plan: { digest: 'one' } })
  const undos = inTurn('/pemba/v1/changes/undo', { result: { complete: true, summary: { restored: '1' } } })
  await undoRow()
  await screen.findByText(/Skipped because of a request that changed nothing/)
  await press('Include these requests')
  await screen.findByText('1 relationship will be restored.')
  await press('Undo')
  await screen.findByText('Changes undone')
  expect(undos).toMatchObject([{ selection: { whole: true, ineffective: true }, expectedDigest: 'one' }])
})

test('a revision can be undone although its whole change is refused', async () => {
  const plans = inTurn(planUndo, { code: 9, message: 'it began too early' }, { summary: { restored: '1' }, plan: { digest: 'd' } })
  await undoRow()
  await press('Select only this revision')
  await screen.findByText('1 relationship will be restored.')
  expect(plans).toMatchObject([{ selection: { whole: true } }, { selection: { whole: false } }])
})
