import { http, HttpResponse } from 'msw'
import { expect, test } from 'vitest'
import { readLines } from '../lib/importer'
import { serveWith } from '../test/page'
import { planImport } from './imports'

const server = serveWith()

test('an import that only creates is planned with the first of repeated lines, and changes nothing that exists', async () => {
  const examples = [{ operation: 'OPERATION_CREATE' }, { operation: 'OPERATION_TOUCH' }]
  const counted = { added: '1', changed: '1', unchanged: '1', examples, digest: 'd' }
  server.use(http.post('*/pemba/v1/access/plan-write', () => HttpResponse.json({ plan: counted })))
  const { lines } = readLines('model:a#editor@user:x[first]\nmodel:a#editor@user:x[second]')
  const { write, plan } = await planImport({ lines, mode: 'create' }, new AbortController().signal)
  expect(write.updates?.map((u) => u.relationship?.optionalCaveat?.caveatName)).toEqual(['first'])
  expect(plan).toMatchObject({ added: '1', changed: '0', unchanged: '2', examples: [examples[0]], digest: 'd' })
})
