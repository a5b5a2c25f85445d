import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { audit, go, inServer, temporary, until } from './harness.mjs'

const role = 'role:0445d656-de3a-4db5-954e-d51212093d26'
const data = `schema: |-
  caveat daytime(hour int) { hour < 18 }
  definition user {}
  definition role {
    relation reader: user:*
  }
  definition folder {
    relation parent: folder
    relation member: user
    permission view = member + parent->view
  }
  definition doc {
    relation role: role
    relation folder: folder
    relation owner: user
    relation signer: user
    relation banned: user | user with daytime
    permission read = owner & role->reader
    permission can_view = read
    permission view = can_view
    permission edit = owner - banned
    permission move = folder.all(view)
    permission browse = folder->view
    permission sign = owner & signer
    permission copy = (read & signer) + read
  }
relationships: |-
  ${role}#reader@user:*
  doc:d#role@${role}
  doc:d#owner@user:ann
  doc:d#owner@user:bo
  doc:d#owner@user:cy
  doc:d#owner@user:di
  doc:d#banned@user:bo
  doc:d#banned@user:cy[daytime:{"hour":20}]
  doc:d#banned@user:di[daytime]
  doc:d#folder@folder:a
  doc:d#folder@folder:b
  folder:a#member@user:ann
  folder:b#member@user:ann
  folder:a#member@user:bo
  folder:a#parent@folder:p1
  folder:p1#parent@folder:p2
  folder:p2#parent@folder:top
  folder:top#member@user:cy
`

export async function world(all) {
  const t = temporary()
  const file = join(t.dir, 'data.yaml')
  writeFileSync(file, data)
  await inServer(['--bootstrap', file])(all).finally(t.remove)
}

async function summary(page, user, permission) {
  await go(
    page,
    '/workbench/check?' + new URLSearchParams({ subject: `user:${user}`, permission, resource: 'doc:d' }),
    'Check',
  )
  await page.locator('[data-answer]').waitFor()
  return page.getByRole('list', { name: 'Summary' }).getByRole('listitem').allTextContents()
}

export async function operators({ page }) {
  const owner = (user) => `user:${user} is owner of doc:d.`
  const notBanned = (user) => `The exclusion does not apply: user:${user} does not have “banned” on doc:d.`
  const bothSides = [
    owner('ann'),
    'Also required: Every user is reader of role:0445d6…3d26.',
    'role:0445d6…3d26 is role of doc:d.',
  ]
  for (const [user, permission, ...want] of [
    ['ann', 'view', ...bothSides],
    ['ann', 'copy', ...bothSides],
    ['ann', 'sign', owner('ann'), 'doc:d requires “owner & signer”, but user:ann does not have “signer”.'],
    ['ann', 'edit', owner('ann'), notBanned('ann')],
    ['bo', 'edit', owner('bo'), 'user:bo is banned on doc:d.', 'The exclusion applies: user:bo has “banned” on doc:d.'],
    ['cy', 'edit', owner('cy'), 'user:cy is banned on doc:d, but “daytime” is false.', notBanned('cy')],
    [
      'di',
      'edit',
      owner('di'),
      'user:di is banned on doc:d if “daytime” is true.',
      'The exclusion applies if user:di has “banned” on doc:d.',
    ],
    ['stranger', 'edit'],
    [
      'ann',
      'move',
      'user:ann is member of folder:a.',
      'folder:a is folder of doc:d.',
      'Also required: user:ann is member of folder:b.',
      'folder:b is folder of doc:d.',
      '“folder.all(view)” on doc:d requires this of every related object.',
    ],
    [
      'bo',
      'move',
      'user:bo is member of folder:a.',
      'folder:a is folder of doc:d.',
      '“folder.all(view)” on doc:d requires every related object, but folder:b does not grant it.',
    ],
    [
      'cy',
      'browse',
      'user:cy is member of folder:top.',
      'folder:top is parent of folder:a, through 2 intermediate levels.',
      'folder:a is folder of doc:d.',
    ],
  ]) {
    assert.deepEqual(await summary(page, user, permission), want)
  }
}

export async function aliasesAndIds({ page }) {
  await summary(page, 'ann', 'view')
  await page.getByRole('treeitem', { name: 'doc:d#view via read (+1 collapsed)' }).press('Enter')
  await page.getByRole('region', { name: 'Step details' }).getByText('via can_view, then read').waitFor()
  await audit(page, 'summary')
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await page
    .getByRole('button', { name: `Copy ${role}` })
    .first()
    .click()
  await until(
    async () => (await page.evaluate(() => navigator.clipboard.readText())) === role,
    () => 'the id was not copied',
  )

  // "read" was first answered in an alternative that the tree leaves out.
  await summary(page, 'ann', 'copy')
  await page.getByRole('treeitem', { name: '#reader@user:*' }).waitFor()
}
