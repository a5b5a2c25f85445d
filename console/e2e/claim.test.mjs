// The person and the reason of a write are shown as text.
import { flow } from './changesFlow.mjs'
import { audit, go } from './harness.mjs'

export const changes = flow(async ({ page, server }) => {
  const reason = '<b>Zugriff für das Audit</b>, ticket 4711'
  const relationship = {
    resource: { objectType: 'document', objectId: 'plan' },
    relation: 'viewer',
    subject: { object: { objectType: 'user', objectId: 'cy' } },
  }
  const headers = { 'Pemba-On-Behalf-Of': 'user:ana', 'Pemba-Reason': encodeURIComponent(reason) }
  await server.api('/v1/relationships/write', { updates: [{ operation: 'OPERATION_TOUCH', relationship }] }, headers)
  await go(page, '/workbench/changes', 'Changes')
  await page.getByText('user:ana').first().waitFor()
  await audit(page, 'changes-claim')
  await page.getByText('user:ana').first().click()
  await page.getByText(reason).first().waitFor()
  await audit(page, 'change-claim')
})
