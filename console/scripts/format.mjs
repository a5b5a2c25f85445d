// Runs Prettier on the source files that were added after 0.5.0. Older files keep their layout, and
// so their history.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

const lastUnformatted = 'e8b8be89'

/** @param {string[]} args */
const git = (...args) => execFileSync('git', args, { encoding: 'utf8' }).split('\0')

const old = new Set(git('ls-tree', '-rz', '--name-only', lastUnformatted))
const added = git('ls-files', '-z', '--cached', '--others', '--exclude-standard').filter(
  (file) => /\.(tsx?|[cm]?js|css)$/.test(file) && !file.startsWith('src/api/gen/') && !old.has(file) && existsSync(file),
)
const { status } = spawnSync('prettier', [...process.argv.slice(2), ...added], { stdio: 'inherit' })
if (status !== 0) {
  console.error('Run "npm run format" to format these files.')
  process.exit(1)
}
