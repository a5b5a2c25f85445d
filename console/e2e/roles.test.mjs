import assert from 'node:assert/strict'
import { caller, signIn } from './demo.mjs'
import { settled } from './harness.mjs'
import { seen } from './roles-seen.mjs'
export { inCompany as world } from './demo.mjs'

const modeler = 'harbour-modeler'
let motor = '' // the id of the model "Motor claims"

// Who looks, and what makes Lena Vogt one: her role in the subscription, and that on
// the model. The administrator is Ingrid Solberg, who also runs the installation.
const roles = [
  ['administrator'],
  ['subscription owner', 'owner', ''],
  ['subscription viewer', 'viewer', ''],
  ['model owner', 'user', 'owner'],
  ['editor', 'user', 'editor'],
  ['contributor', 'user', 'contributor'],
  ['included, no role', 'user', ''],
  ['in the company alone', '', ''],
]

// Each page and where it is, and the row whose menu is opened there. What is no
// address is the tab of the page before, where there is one.
const pages = [
  ['home', '/'],
  ['people', '/people', 'Amina Almeida'],
  ['administrators', '/administrators', 'Ingrid Solberg'],
  ['groups', '/groups', 'Operations'],
  ['roles', '/roles'],
  ['audit', '/audit'],
  ['settings', '/settings'],
  ['service', `/services/${modeler}`, 'Motor claims'],
  ['users', 'Users', 'Bjorn Haddad'],
  ['its groups', 'Groups'],
  ['model', () => `/services/${modeler}/workspaces/${motor}`],
  ['diagrams', 'Diagrams', 'Intake'],
  ['schema', '/workbench/schema'],
  ['check', '/workbench/check'],
  ['cluster', '/ops/cluster'],
]

/** look says what there is: tabs and buttons, the entries of a row's menu, or that it is refused. */
async function look(page, place, row) {
  await settled(page)
  const things = await page.evaluate((within) => {
    const main = document.querySelector(within)
    const all = (selector, word) => [...main.querySelectorAll(selector)].map((e) => `${word} ${e.textContent.trim()}`)
    if (/Access denied|You do not have access to this service/.test(main.textContent)) return ['not allowed']
    return [...all('section[aria-labelledby=home-services] a', 'card'), ...all('[role=tab]', 'tab'), ...all('.mantine-Button-root', 'button')]
  }, place)
  const menu = page.getByRole('button', { name: `Actions for ${row}`, exact: true })
  if (!row || await menu.count() === 0) return things
  await menu.click()
  await page.getByRole('menuitem').first().waitFor()
  things.push(...(await page.getByRole('menuitem').allInnerTexts()).map((t) => 'entry ' + t.split('\n')[0]))
  await page.keyboard.press('Escape')
  await page.getByRole('menuitem').first().waitFor({ state: 'detached' })
  return things
}

/** visit goes to a page as a link would, without loading the console again, or to a tab, and looks. */
async function visit(page, to, row) {
  if (to.startsWith('/')) {
    if (new URL(page.url()).pathname === '/console' + to) return look(page, 'main', row)
    await page.evaluate((path) => {
      document.querySelector('main h1').dataset.before = ''
      history.pushState(null, '', '/console' + path)
      dispatchEvent(new PopStateEvent('popstate'))
    }, to)
    await page.locator('main h1:not([data-before])').waitFor()
    return look(page, 'main', row)
  }
  const tab = page.getByRole('tab', { name: to, exact: true })
  if (await tab.count() === 0) return []
  await tab.click()
  await page.getByRole('tabpanel', { name: to, exact: true }).waitFor()
  return look(page, '[role=tabpanel]:not(:empty)', row)
}

/** everything: each role looks at each page. */
export const everything = async ({ d, browser, as }) => {
  browser.expect(/40[034] .*\/(portal|pemba|v1)\//)
  const call = await caller(d, d.admin)
  motor = (await call(`GET subscriptions/${modeler}/workspaces?search=Motor`)).workspaces[0].id
  const lena = { user: (await call('GET users?search=' + d.editor.email)).users[0].id }
  let on = 'editor'
  const become = async (role, subscription, model) => {
    if (role === 'administrator') return
    if (on !== '') await call(`POST workspaces/${motor}/access`, { changes: [{ member: lena, role: '', presentRole: on }] })
    if (subscription) await call(`PATCH subscriptions/${modeler}/users`, { member: lena, role: subscription })
    else await call(`POST subscriptions/${modeler}/users:remove`, { member: lena })
    if (model) await call(`POST workspaces/${motor}/access`, { changes: [{ member: lena, role: model }] })
    on = model
  }
  const found = new Map() // thing -> the roles that see it
  const note = (thing, i) => found.set(thing, (found.get(thing) ?? '.'.repeat(roles.length)).replace(/./g, (c, at) => (at === i ? 'x' : c)))
  for (const [i, role] of roles.entries()) {
    await become(...role)
    const page = await as(i === 0 ? d.admin : d.editor)
    await settled(page)
    for (const link of await page.getByRole('navigation', { name: 'Pages' }).getByRole('link').allInnerTexts()) note(`rail: ${link}`, i)
    for (const [name, path, row] of pages) {
      for (const thing of await visit(page, typeof path === 'function' ? path() : path, row)) note(`${name}: ${thing}`, i)
    }
    await page.close()
  }
  const order = ['rail', ...pages.map(([name]) => name)]
  const lines = [...found].map(([thing, who]) => [order.indexOf(thing.split(':')[0]), `${who}  ${thing}`]).sort((a, b) => a[0] - b[0]).map(([, line]) => line)
  assert.equal(lines.join('\n'), seen.trim())
}

/** deactivated: keeps every role, and is out at the next click; active again, everything is as it was. */
export const deactivated = async ({ d, browser, as }) => {
  browser.expect(/40[01] /)
  const call = await caller(d, d.admin)
  const { id } = (await call('GET users?search=' + d.editor.email)).users[0]
  const page = await as(d.editor)
  const link = await page.getByRole('main').getByRole('link', { name: 'Motor claims' }).first().elementHandle()
  await call(`POST users/${id}/deactivate`, {})
  // The page may hear of it first: then it conceals the link, which no locator would find.
  await link.evaluate((a) => a.click())
  await page.getByRole('dialog', { name: 'Your session has ended' }).waitFor()

  const out = await browser.window()
  await out.goto('/console/')
  await signIn(out, d.editor)
  await out.getByRole('alert').waitFor()
  assert.match(out.url(), /sign-in/)
  const lines = (await call(`GET users/${id}/access`)).lines
  assert.ok(lines.some((l) => l.role === 'editor' && !l.works), 'the roles are kept')

  await call(`POST users/${id}/activate`, {})
  const again = await as(d.editor)
  await again.getByRole('main').getByRole('link', { name: 'Motor claims' }).first().waitFor()
}
