// An ordinary month in a company of 2,000 users, as its administrator, a subscription owner
// and an editor see it. Each week builds on the one before.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { caller, inCompany, operator } from './demo.mjs'
import { audit, go, show } from './harness.mjs'

export const world = (all) => inCompany(all)

const staff = 2000
const departments = 20
const patience = 120_000 // for an import or a bulk removal on a busy machine

const button = (within, name) => within.getByRole('button', { name, exact: true })
const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i)
const email = (n) => `employee${n}@harbour.example`
const name = (n) => `Alex Number${n}`
const row = (n, status) => `Alex;Number${n};${email(n)};${status};Department ${n % departments};Modeler`

async function downloaded(page, control) {
  const [file] = await Promise.all([page.waitForEvent('download'), control.click()])
  return readFileSync(await file.path(), 'utf8')
}

/** review uploads a file as an HR system saves it, and stops at the dry run. */
async function review(page, rows) {
  await go(page, '/people/import')
  const text = ['\ufeffFirst name;Last name;Work email;Employment status;Department;Services', ...rows, ''].join('\r\n')
  await page.locator('main input[type=file]').setInputFiles({ name: 'staff.csv', mimeType: 'text/csv', buffer: Buffer.from(text) })
  const department = page.getByRole('combobox', { name: 'Department' })
  await button(page, 'Next').click()
  await department.click()
  await page.getByRole('option', { name: 'Groups', exact: true }).click()
  await page.getByRole('checkbox', { name: 'Update existing users' }).check()
  await page.locator('main button[type=submit]').click()
}

/** runImport imports what was reviewed, and returns the addresses that got an invitation link. */
async function runImport(page, count) {
  await button(page, `Import ${count}`).click()
  await button(page, 'Import another file').waitFor()
  const links = await downloaded(page, button(page, 'Download links'))
  return links.trim().split('\r\n').slice(1).map((line) => line.split(',')[0])
}

/** The administrator imports the staff. Former employees in the file are not invited and take no license. */
async function firstImport({ admin, licensesUsed }) {
  const former = (n) => n % 40 === 39
  const before = await licensesUsed()
  await review(admin, range(0, staff).map((n) => row(n, former(n) ? 'Terminated' : 'Active')))
  await admin.getByText('50 users will be deactivated').waitFor()
  await audit(admin, 'month-review')
  const invited = await runImport(admin, '2,000')
  await audit(admin, 'month-imported')
  assert.deepEqual(invited.sort(), range(0, staff).filter((n) => !former(n)).map(email).sort())
  assert.equal(await licensesUsed(), before + invited.length)
}

/** The owner shares a model with a pasted list and a department. Removing a member of both names the department. */
async function sharing({ owner, at }) {
  const dialog = owner.getByRole('dialog')
  const picker = dialog.getByLabel('Users or groups').first()
  await go(owner, at)
  await button(owner, 'Share').click()
  await picker.fill(range(0, 30).map(email).join(', '))
  await picker.press('Enter')
  await dialog.getByText(`${name(29)}: editor`).waitFor()
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })

  await button(owner, 'Share').click()
  await picker.fill('Department 7')
  await owner.getByRole('option', { name: /Department 7/ }).click()
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })

  await button(owner, 'Share').click()
  await button(dialog, `Remove ${name(7)}`).click()
  await dialog.getByText('as editor through the group “Department 7”').waitFor()
  await button(dialog, 'Save changes').click()
  await dialog.waitFor({ state: 'detached' })
  await owner.getByText('Details', { exact: true }).click()
  await owner.getByRole('region').filter({ hasText: `${name(7)} keeps access.` }).getByText('as editor through the group “Department 7”').waitFor()
  await audit(owner, 'month-remaining')
}

/** The owner reserves publishing for owners. The editor then works on drafts only. */
async function publishing({ owner, editor, call, model, at }) {
  const { diagram } = await call(`POST workspaces/${model.id}/diagrams`, { name: 'Approved process', content: 'Approve' })
  await call(`POST diagrams/${diagram.id}/publish`, {})
  await call(`POST workspaces/${model.id}/diagrams`, { name: 'Draft process', content: 'Draft' })
  await go(owner, `/services/${model.subscriptionId}?tab=settings`)
  await owner.getByRole('switch', { name: 'Editors may publish' }).click()
  await owner.getByText('Saved', { exact: true }).first().waitFor()

  await go(editor, `${at}?tab=diagrams`)
  await editor.getByRole('note').getByText('Only owners can change or delete').waitFor()
  for (const [diagramName, allowed] of [['Approved process', false], ['Draft process', true]]) {
    await button(editor, `Actions for ${diagramName}`).click()
    await editor.getByRole('menuitem').first().waitFor()
    assert.equal(await editor.getByRole('menuitem', { name: 'Delete' }).count(), allowed ? 1 : 0, diagramName)
    await editor.keyboard.press('Escape')
    await editor.getByRole('menu').waitFor({ state: 'hidden' })
  }
}

/** All licenses are in use. New hires take those of the leavers in the same file, although their rows come first. */
async function turnover({ admin, licensesUsed, setLicenses }) {
  const used = await licensesUsed()
  await setLicenses(used)
  const hires = range(staff, staff + 25)
  await review(admin, [...hires.map((n) => row(n, 'Active')), ...range(0, 25).map((n) => row(n, 'Terminated'))])
  await admin.getByText('25 users will be deactivated').waitFor()
  assert.deepEqual((await runImport(admin, '50')).sort(), hires.map(email))
  assert.equal(await licensesUsed(), used)
}

/** One leaver returns, which exceeds the licenses. The owner sees that, and removes the other leavers. */
async function cleanup({ owner, call, model }) {
  const { users } = await call(`GET users?search=${email(3)}`)
  await call(`POST users/${users[0].id}/activate`, {})
  const dialog = owner.getByRole('dialog')
  await go(owner, `/services/${model.subscriptionId}?tab=users&search=alex&state=USER_STATE_DEACTIVATED`)
  await owner.getByText('is 1 license over its limit').waitFor()
  await owner.getByRole('row', { name: /Alex Number/ }).first().waitFor()
  await owner.getByRole('checkbox').first().check()
  await audit(owner, 'month-leavers')
  await button(owner, 'Remove selected').click()
  await dialog.getByText('would, if reactivated, regain').waitFor()
  await button(dialog, 'Remove').click()
  await dialog.getByText('Removed 24 of 24').waitFor()
}

/** An auditor asks who could open the model before the leavers left. */
async function report({ admin, at }, earlier) {
  await go(admin, `${at}?tab=access`)
  await show(admin, 'Permissions')
  const now = await downloaded(admin, button(admin, 'Export CSV'))
  await go(admin, `${at}?tab=access&at=${earlier}`)
  await admin.getByText('Showing access as of').waitFor()
  await audit(admin, 'month-report')
  const then = await downloaded(admin, button(admin, 'Export CSV'))
  const listed = (n) => [then, now].map((text) => text.includes(email(n)))
  assert.deepEqual(listed(5), [true, false], 'a leaver')
  assert.deepEqual(listed(staff + 7), [false, true], 'a new member of the department')
  assert.deepEqual(listed(1987), [true, true], 'a member of the department')
}

export const month = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const model = (await (await caller(d, d.owner))('GET workspaces')).workspaces.find((w) => w.name === 'Motor claims')
  const sid = model.subscriptionId
  const company = {
    call, model,
    at: `/services/${sid}/workspaces/${model.id}`,
    admin: await as(d.admin),
    owner: await as(d.owner),
    editor: await as(d.editor),
    licensesUsed: async () => (await call(`GET subscriptions/${sid}`)).subscription.licencesUsed,
    setLicenses: (licences) => operator(d)(`PATCH operator/subscriptions/${sid}`, { licences }),
  }
  for (const page of [company.admin, company.owner, company.editor]) {
    await page.setViewportSize({ width: 1360, height: 850 })
    page.setDefaultTimeout(patience)
  }
  await company.setLicenses(2 * staff)

  await firstImport(company)
  await sharing(company)
  const earlier = new Date().toISOString()
  await publishing(company)
  await turnover(company)
  await cleanup(company)
  await report(company, earlier)
}
