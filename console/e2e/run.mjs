// Runs the browser tests: every *.test.mjs beside this file, or those whose names have
// one of the words that are given. One file more than the machine has cores runs at a
// time, as each waits now and then, all in this process: they share Playwright, and what
// axe.mjs has judged.
//
// A file exports its tests by name; each throws if wrong. Where it also exports `world`,
// such as inCompany of demo.mjs, its tests share what that starts, and run in the order of
// their names.
import { readdirSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'

const wanted = process.argv.slice(2)
const here = new URL('.', import.meta.url)
const files = readdirSync(here).filter((f) => f.endsWith('.test.mjs') && (wanted.length === 0 || wanted.some((w) => f.includes(w))))
// The Makefile names the files of the short form, which a renamed file must not leave unnoticed.
const unknown = wanted.find((w) => !files.some((f) => f.includes(w)))
if (unknown) throw new Error(`no test file has "${unknown}" in its name`)
const size = (file) => statSync(new URL(file, here)).size
files.sort((a, b) => size(b) - size(a)) // the longest begin, or one of them would end long after all others
const total = files.length
const failed = new Set()

function fail(name, e) {
  failed.add(name)
  console.log(`FAIL  ${name}\n${e?.stack ?? e}`)
}

async function runFile(file) {
  const { world = (all) => all((test) => test()), ...tests } = await import('./' + file)
  let ran = 0
  await world(async (run) => {
    for (const [name, test] of Object.entries(tests)) {
      const begin = performance.now()
      await run(test).then(() => console.log(`ok    ${file} ${name} (${((performance.now() - begin) / 1000).toFixed(1)} s)`), (e) => fail(`${file} ${name}`, e))
      ran++
    }
  })
  if (ran === 0) throw new Error('no test ran')
}

async function work() {
  for (let file = files.shift(); file; file = files.shift()) await runFile(file).catch((e) => fail(file, e))
}

// Node would end at once, and leave the servers of other files running.
process.on('unhandledRejection', (e) => fail('a promise that no test awaited', e))
await Promise.all(Array.from({ length: Math.min(4, availableParallelism() + 1) }, work))
console.log(failed.size > 0 ? `FAIL  ${[...failed].sort().join(', ')}` : `${total} files passed`)
process.exit(failed.size > 0 || total === 0 ? 1 : 0)
