// The Cluster page while the members of a real cluster fail.
import assert from 'node:assert/strict'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { audit, go, open, scenario, serve, temporary } from './harness.mjs'
import { free } from './ports.mjs'

const patiently = { timeout: 60_000 }

/** link carries the other members' connections to a port, and holds their bytes back for its delay. */
async function link(to) {
  const self = { port: await free(), delay: 0 }
  const server = createServer({ noDelay: true }, (from) => {
    const onward = connect({ port: to, host: '127.0.0.1', noDelay: true })
    let sent = Promise.resolve()
    from.on('data', (bytes) => {
      const due = self.delay > 0 && new Promise((resolve) => setTimeout(resolve, self.delay))
      sent = Promise.all([sent, due]).then(() => onward.write(bytes))
    })
    onward.pipe(from)
    for (const [one, other] of [
      [from, onward],
      [onward, from],
    ])
      one.on('error', () => other.destroy()).on('close', () => other.destroy())
  })
  await new Promise((resolve) => server.listen(self.port, '127.0.0.1', resolve))
  return Object.assign(self, { close: () => server.close() })
}

/** trio starts three members with a common backup, each behind a link. */
async function trio(dir) {
  const ports = [await free(), await free(), await free()]
  const links = []
  for (const port of ports) links.push(await link(port))
  const start = async (port, i) => {
    const name = `n${i}`
    const server = await serve([
      '--data-dir',
      `${dir}/${name}`,
      '--node-name',
      name,
      '--backup-to',
      `${dir}/backup`,
      '--peer-insecure',
      '--bootstrap-expect',
      '3',
      '--raft-addr',
      `127.0.0.1:${port}`,
      '--raft-advertise',
      `127.0.0.1:${links[i].port}`,
      '--join',
      links.map((l) => `127.0.0.1:${l.port}`).join(','),
    ])
    return { ...server, name, link: links[i] }
  }
  return Promise.all(ports.map(start))
}

export const membersFail = async () => {
  const { dir, remove } = temporary()
  const nodes = await trio(dir)
  const here = nodes[0]
  const [, slow, lost] = nodes
  const browser = await open(here.base)
  try {
    browser.expect(/(404|50[13]) /) // no portal, no schema, and moments without a leader
    const page = await browser.window()
    const row = (node) => page.getByRole('row').filter({ has: page.getByRole('link', { name: node.name, exact: true }) })
    const verdict = (level, text) => page.locator(`[data-health=${level}]`).getByText(text).waitFor(patiently)
    const dialog = page.getByRole('dialog')
    const choose = async (node, action) => {
      await row(node)
        .getByRole('button', { name: /^Actions for/ })
        .click()
      await page.getByRole('menuitem', { name: action }).click()
    }
    const confirm = async (action) => {
      await dialog.getByRole('button', { name: action }).click()
      await dialog.waitFor({ state: 'detached' })
    }
    await go(page, '/ops/cluster', 'Cluster')
    await verdict('good', 'Can lose 1 of 3 voters.')

    slow.link.delay = 200
    await page.getByText(`${slow.name} is slow. Round trip`).waitFor(patiently)
    await row(slow).getByText('Slow', { exact: true }).waitFor()
    slow.link.delay = 0

    slow.child.kill('SIGSTOP')
    await verdict('warning', `Unhealthy: ${slow.name}.`)
    await row(slow).getByText('Unreachable', { exact: true }).waitFor()
    slow.child.kill('SIGCONT')
    await verdict('good', 'Can lose 1 of 3 voters.')

    // A file in place of the backup's directory makes every upload fail.
    renameSync(`${dir}/backup`, `${dir}/backup.away`)
    writeFileSync(`${dir}/backup`, '')
    await here.api('/v1/schema/write', { schema: 'definition user {}' })
    await verdict('warning', 'Backup failing:')
    await page.getByText('Continuous backup is failing on').first().waitFor()
    await audit(page, 'cluster-backup-fails')
    const wide = page.viewportSize()
    await page.setViewportSize({ width: 390, height: 844 })
    const warning = page.getByText('Continuous backup is failing on').first()
    assert.ok(await warning.evaluate((e) => e.scrollWidth <= e.clientWidth), 'the path is cut off')
    await page.setViewportSize(wide)
    rmSync(`${dir}/backup`)
    renameSync(`${dir}/backup.away`, `${dir}/backup`)
    await verdict('good', 'Healthy.')

    if ((await row(lost).getByText('Leader', { exact: true }).count()) === 0) {
      await choose(lost, 'Transfer leadership')
      await confirm('Transfer leadership')
    }
    await verdict('good', `Leader ${lost.name}.`)
    lost.child.kill('SIGKILL')
    await verdict('warning', /Leader n[01]\. Can lose 0 of 3 voters/)

    // Only the lost member may go: without another, there would be no quorum.
    const dead = page.getByRole('row').filter({ hasText: `127.0.0.1:${lost.link.port}` })
    await dead.getByText('Unreachable', { exact: true }).waitFor()
    await choose(slow, 'Remove')
    await dialog.getByText('without a quorum').waitFor()
    await dialog.getByRole('button', { name: 'Cancel' }).click()
    const name = await dead.getByRole('link').textContent()
    await choose({ name }, 'Remove')
    await dialog.getByRole('textbox').fill(name)
    await confirm('Remove')
    await page.getByText('Can lose 0 of 2 voters.').waitFor(patiently)
    assert.equal(await dead.count(), 0)

    await page.getByRole('button', { name: 'Drain this node' }).click()
    await confirm('Drain this node')
    await verdict('warning', `Out of service until a restart: ${here.name}.`)
    await row(here).getByText('Draining', { exact: true }).waitFor()
    assert.deepEqual(browser.problems(), [])
  } finally {
    await browser.close()
    for (const node of nodes) {
      node.child.kill('SIGKILL')
      await node.stop()
      node.link.close()
    }
    remove()
  }
}

export const theOnlyNodeIsStaleAndDrained = () =>
  scenario([], async ({ page, browser, server }) => {
    browser.expect(/(404|50[13]) /)
    await server.api('/v1/schema/write', { schema: 'definition user {}\ndefinition group { relation member: user }' })
    const value = { id: '1', owns: ['group#member@user'], max_staleness: 1e9, created: '2020-01-01T00:00:00Z' }
    await server.api('/pemba/v1/transactions/write', {
      documentUpdates: [
        { operation: 'OPERATION_WRITE', key: 'pemba-source/app', documentClass: 'DOCUMENT_CLASS_OPEN', value, ifVersion: '0' },
      ],
    })
    await go(page, '/ops/cluster', 'Cluster')
    await page.locator('[data-health=bad]').getByText('a source or an import is stale').waitFor()
    await page.getByText('Checks that depend on source "app" fail').waitFor()
    await page.getByRole('button', { name: 'Drain this node' }).click()
    await page.getByRole('dialog').getByText('This is the only node, so Pemba is out of service until a restart').waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Drain this node' }).click()
    await page.locator('[data-health=bad]').getByText('The only node is out of service until a restart.').waitFor()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    assert.doesNotMatch(await page.locator('main').innerText(), /`|Drain this node/)
    await audit(page, 'cluster-stale-drained')
  })
