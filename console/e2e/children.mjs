// Servers end with the tests, also if one timed out before it could stop its own.
import { spawn } from 'node:child_process'

/** @type {Set<import('node:child_process').ChildProcess>} */
const running = new Set()

process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})
// By default, this signal would end the process without the event above.
process.on('SIGTERM', () => process.exit(143))

/**
 * spawnBound starts a process that is killed when this one exits.
 * @param {string} program
 * @param {string[]} args
 * @param {import('node:child_process').SpawnOptions} options
 */
export function spawnBound(program, args, options) {
  const child = spawn(program, args, options)
  running.add(child)
  child.once('exit', () => running.delete(child))
  return child
}
