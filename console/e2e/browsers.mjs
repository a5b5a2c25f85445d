// Browsers and their profiles, which tests use one after the other. A new profile starts a
// process, and loads and compiles the console again.
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { chromium } from 'playwright-core'
import { free } from './ports.mjs'

// The shell draws pages as Chromium does, and takes half the time.
const names = ['chromium-headless-shell', 'chrome-headless-shell', 'chromium', 'chromium-browser', 'google-chrome']
const program = process.env.PEMBA_CHROMIUM || names.flatMap((name) => (process.env.PATH ?? '').split(delimiter).map((dir) => join(dir, name))).find(existsSync)
if (!program || !existsSync(program)) {
  console.error(`${program ?? 'Chromium'} was not found: install Chromium on PATH, or set PEMBA_CHROMIUM to the path of Chromium or Chrome`)
  process.exit(1)
}
const flags = [
  '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync',
  '--in-process-gpu', '--enable-features=NetworkServiceInProcess2', // each process less saves messages
  '--renderer-process-limit=1', '--disable-site-isolation-trials', // the pages of a profile share a process, and what it has compiled
  '--host-resolver-rules=MAP pemba.test 127.0.0.1', '--no-proxy-server', // a name on which plain HTTP is not secure
  '--js-flags=--max-opt=1', // pages are closed before V8's optimizers would pay
]

const idle = [] // browsers that nobody uses

/**
 * borrow returns a browser without windows, for one user at a time. A server that listens
 * on its address finds the console in the caches of its profiles.
 */
export async function borrow() {
  return idle.pop() ?? {
    address: `127.0.0.1:${await free()}`,
    chrome: await chromium.launch({ executablePath: program, headless: true, args: flags }),
    spare: [], // profiles that nobody uses
  }
}

/** borrowWithPageCache returns a browser with the back/forward cache, which Playwright turns off. Its user closes it. */
export async function borrowWithPageCache() {
  const options = { executablePath: program, headless: true, args: [...flags, '--enable-bfcache'], ignoreDefaultArgs: ['--disable-back-forward-cache'] }
  return { chrome: await chromium.launch(options), spare: [] }
}

/** giveBack keeps a browser for the next user. Its address has to be free again. */
export async function giveBack(browser) {
  browser.spare = browser.spare.filter((p) => p.base === `http://${browser.address}`)
  await Promise.all(browser.chrome.contexts().filter((c) => !browser.spare.some((p) => p.context === c)).map((c) => c.close()))
  if (browser.chrome.isConnected()) idle.push(browser)
}

/** newProfile has never been used. Its blank page keeps its process alive. */
export async function newProfile(browser, base) {
  const context = await browser.chrome.newContext({ viewport: { width: 1280, height: 800 }, baseURL: base, reducedMotion: 'reduce' })
  return { base, context, blank: await context.newPage() }
}

/** anyProfile may have the files of the console in its cache, and has nothing else. */
export async function anyProfile(browser, base) {
  const i = browser.spare.findLastIndex((p) => p.base === base)
  return i < 0 ? newProfile(browser, base) : browser.spare.splice(i, 1)[0]
}

/** windowsOf are the pages that a test has opened in a profile. */
export const windowsOf = (profile) => profile.context.pages().filter((p) => p !== profile.blank)

/** leave closes the windows of a profile, and removes what the origins have stored in it. */
export async function leave(browser, profile, origins) {
  const { context, blank } = profile
  await Promise.all(windowsOf(profile).map((p) => p.close()))
  const session = await context.newCDPSession(blank)
  for (const origin of origins) await session.send('Storage.clearDataForOrigin', { origin, storageTypes: 'local_storage,indexeddb' })
  await Promise.all([session.detach(), context.clearCookies(), context.clearPermissions()])
  browser.spare.push(profile)
}
