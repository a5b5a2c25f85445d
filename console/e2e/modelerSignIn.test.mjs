// Modeler acts for the person who last signed in to the browser, and each of its forms writes once.
import assert from 'node:assert/strict'
import { borrowWithPageCache } from './browsers.mjs'
import { caller, inCompany as world, signIn } from './demo.mjs'
import { audit, go, judged, watch } from './harness.mjs'
import { heading, press } from './sso/actions.mjs'

export { world }

const desktop = { width: 1360, height: 860 }
const ready = (page) => page.locator('#diagram:not([aria-busy])').waitFor()
const person = (page) => page.locator('header form span').innerText()
const nameOf = async (d, who) => {
  const me = await (await caller(d, who))('GET me')
  return `${me.person.givenName} ${me.person.surname}`
}

async function newModel(d, fields) {
  const call = await caller(d, d.owner)
  const { workspace } = await call('POST subscriptions/harbour-modeler/workspaces', fields)
  return { call, id: workspace.id, url: `${d.modeler}/models/${workspace.id}` }
}

export const invitee = async ({ d, as }) => {
  const call = await caller(d, d.admin)
  const { link, user } = await call('POST users', { email: 'cai@harbour.example', givenName: 'Cai', surname: 'New' })
  await call('POST subscriptions/harbour-modeler/users', { members: [{ user: user.id }], role: 'user' })
  const page = await as(d.admin)
  await page.goto(d.modeler)
  assert.equal(await person(page), await nameOf(d, d.admin))

  await go(page, '/invite/' + link.split('/').pop())
  await page.locator('input[type=password]').first().waitFor()
  for (const field of await page.locator('input[type=password]').all()) await field.fill('korrekt Pferd 77 Klammer')
  await page.locator('button[type=submit]').click()
  await heading(page, 'Home')
  await page.goto(d.modeler)
  assert.equal(await person(page), 'Cai New')
  await page.getByText('No model is shared with you yet').waitFor()
}

export const twoTabs = async ({ d, browser }) => {
  const [one, other] = [await newModel(d, { name: 'One' }), await newModel(d, { name: 'Other' })]
  const first = await browser.window(desktop)
  const second = await first.context().newPage()
  await Promise.all([first.goto(one.url), second.goto(other.url)])
  await second.getByRole('button', { name: 'Next' }).waitFor()
  await signIn(first, d.owner)
  await heading(first, 'One')
  await second.evaluate(() => document.dispatchEvent(new Event('visibilitychange'))).catch(() => undefined) // it may have left already
  await heading(second, 'Other')
  assert.deepEqual(
    (await first.context().cookies()).filter((c) => c.name.startsWith('modeler-state')),
    [],
  )
}

export const forms = async ({ d, browser, as }) => {
  browser.expect(/404|ERR_FAILED/)
  const description = 'First line\nSecond line'
  const model = await newModel(d, { name: 'Forms', description })
  const page = await as(d.owner)
  await page.setViewportSize(desktop)
  for (const [name, url] of [
    ['models', d.modeler + '/?search=Forms'],
    ['model', model.url],
  ]) {
    await page.goto(url)
    assert.equal(await page.getByText('First line').innerText(), description)
    await audit(page, 'modeler-description-' + name)
  }

  // A double click sends the form twice.
  const twice = async (route) => {
    await Promise.all([route.fetch({ maxRedirects: 0 }), route.fetch({ maxRedirects: 0 })])
    await route.continue()
  }
  await page.route('**/models/*/diagrams', twice, { times: 1 })
  const create = async () => {
    await page.getByLabel('Name of a new diagram').fill('Once')
    await press(page, 'Create diagram')
    await ready(page)
    return (await model.call(`GET workspaces/${model.id}/diagrams`)).diagrams.length
  }
  assert.equal(await create(), 1)
  await page.goto(model.url)
  assert.equal(await create(), 2)

  await page.route('**/comment', (route) => route.fetch().then(() => route.abort()), { times: 1 })
  await page.getByLabel('Comment', { exact: true }).fill('Said once')
  await press(page, 'Add comment')
  await page.getByText('cannot be reached').waitFor()
  await press(page, 'Add comment')
  await page.getByText('Commented', { exact: true }).waitFor()
  await ready(page)
  assert.equal(await page.locator('.comments li').count(), 1)

  await page.getByLabel('Description').fill('Too late')
  await model.call('DELETE workspaces/' + model.id)
  await press(page, 'Save')
  await page.getByRole('alert').getByText('This diagram does not exist. It may have been deleted.').waitFor()
  await audit(page, 'modeler-deleted')
  page.on('dialog', (question) => question.accept())
  await page.goto(model.url)
  await page.getByText('This model does not exist').waitFor()
}

/** A model is deleted while the console's dialog edits it. */
export const deletedWhileEdited = async ({ d, browser, as }) => {
  browser.expect(/404/)
  const [listed, opened] = [await newModel(d, { name: 'Listed' }), await newModel(d, { name: 'Opened' })]
  const page = await as(d.owner, '/services/harbour-modeler?tab=workspaces')
  await page.setViewportSize(desktop)
  const dialog = page.getByRole('dialog')
  await press(page, 'Actions for Listed')
  await page.getByRole('menuitem', { name: 'Edit information' }).click()
  await dialog.getByLabel('Description').fill('Too late')
  await listed.call('DELETE workspaces/' + listed.id)
  await press(dialog, 'Save')
  await dialog.getByText('has been deleted').waitFor()
  await audit(page, 'model-deleted-while-edited')

  // On the model's own page, the dialog must not turn into one that creates a model.
  page.on('dialog', (question) => question.accept())
  await go(page, '/services/harbour-modeler/workspaces/' + opened.id, 'Opened')
  await press(page, 'Edit information')
  await dialog.getByLabel('Description').waitFor()
  await opened.call('DELETE workspaces/' + opened.id)
  await dialog.waitFor({ state: 'detached' })
}

/** Back restores a page that the browser has really kept, after another person has signed in. */
export const restored = async ({ d }) => {
  const chrome = await borrowWithPageCache()
  const browser = watch(chrome, d.base, d.modeler)
  browser.expect(/status of 40[013]/)
  try {
    await judged(browser, async () => {
      const page = await browser.window(desktop)
      // Some browsers keep pages despite no-store. Chromium does not, once a cookie has changed.
      await page.route(
        (url) => url.pathname === '/' || url.pathname === '/console/people',
        async (route) => {
          const response = await route.fetch({ maxRedirects: 0 })
          await route.fulfill({ response, headers: { ...response.headers(), 'cache-control': 'no-cache' } })
        },
      )
      await page.addInitScript(() =>
        addEventListener('pageshow', (e) => {
          if (e.persisted)
            document.cookie = `restored=${document.body.checkVisibility() && document.body.innerText.trim() ? 'shown' : 'hidden'}; path=/`
        }),
      )
      const signInUnseen = async (who) => {
        await page.goto(d.base + '/healthz')
        await page.evaluate(
          (body) =>
            fetch('/portal/v1/session', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body }).then((r) => r.text()),
          JSON.stringify(who),
        )
      }
      const back = async (shown) => {
        await page.evaluate(() => history.back())
        await shown.waitFor()
        assert.equal((await page.context().cookies()).find((c) => c.name === 'restored')?.value, 'hidden')
        await page.context().clearCookies({ name: 'restored' })
      }
      await signInUnseen(d.admin)
      await go(page, '/people', 'Users')
      await signInUnseen(d.editor)
      await back(page.getByRole('heading', { level: 1, name: 'Home' }))

      await page.goto(d.modeler) // signs in by redirects, which the route does not see
      await page.goto(d.modeler)
      await signInUnseen(d.owner)
      await back(page.getByRole('banner').getByText(await nameOf(d, d.owner)))
    })
  } finally {
    await chrome.chrome.close()
  }
}

/** A tab that is left open neither writes as the next user, nor shows them the page. */
export const openTabs = async ({ d, browser, as }) => {
  browser.expect(/status of 40[19]/)
  const model = await newModel(d, { name: 'Open tabs' })
  const { diagram } = await model.call(`POST workspaces/${model.id}/diagrams`, { name: 'Plan', content: '- Plan' })
  const first = await as(d.owner)
  await first.goto(`${d.modeler}/diagrams/${diagram.id}`)
  await ready(first)
  await first.getByLabel('Comment', { exact: true }).fill('Not yet sent')
  const [form, idle, other] = await Promise.all([1, 2, 3].map(() => first.context().newPage()))
  await Promise.all([form.goto(model.url), idle.goto(model.url)])
  const shownAgain = (page) => page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')))

  await model.call('PATCH me', { givenName: 'Olga', surname: 'Renamed' })
  await shownAgain(idle)
  await idle.getByRole('banner').getByText('Renamed').waitFor()
  await other.goto(d.modeler)
  assert.match(await person(other), /Renamed$/)

  // The administrator may comment and create here too, so only the session stands in the way.
  await other.goto(d.base + '/healthz')
  await other.evaluate(
    (body) => fetch('/portal/v1/session', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body }).then((r) => r.text()),
    JSON.stringify(d.admin),
  )
  await other.goto(d.modeler)
  const next = await nameOf(d, d.admin)
  assert.equal(await person(other), next)

  await press(first, 'Add comment')
  await heading(first, 'Models')
  assert.equal((await model.call(`GET diagrams/${diagram.id}/comments`)).comments?.length ?? 0, 0)

  await form.setViewportSize(desktop)
  await form.getByLabel('Name of a new diagram').fill('Not theirs')
  await press(form, 'Create diagram')
  await form.getByRole('alert').getByText('Nothing was saved').waitFor()
  await audit(form, 'modeler-other-session')
  assert.equal((await model.call(`GET workspaces/${model.id}/diagrams`)).diagrams.length, 1)

  await shownAgain(idle)
  await heading(idle, 'Models')
  assert.equal(await person(idle), next)

  await press(other, 'Sign out')
  await other.getByRole('button', { name: 'Next' }).waitFor()
  await shownAgain(idle)
  await idle.getByRole('button', { name: 'Next' }).waitFor()
}
