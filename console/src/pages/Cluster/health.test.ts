import { expect, test } from 'vitest'
import type { MemberJson } from '../../api/gen/pemba/v1/cluster_pb'
import { judge, warnings, whyNotRemove } from './health'

const member = (id: string, change: Partial<MemberJson> = {}): MemberJson => ({ id, name: id, voter: true, healthy: true, reachable: true, build: 'v1', since: '2026-01-01T09:00:00Z', ...change })

test('one sentence', () => {
  const members = [member('n1'), member('n2'), member('n3')]
  expect(judge({ leader: 'n1', failureTolerance: 1, members })).toEqual({ level: 'good', since: '2026-01-01T09:00:00Z', sentence: 'Healthy. Leader n1. Can lose 1 of 3 voters.' })
  expect(judge({ leader: 'n1', failureTolerance: 0, members: [member('n1'), member('n2'), member('n3', { healthy: false })] })).toMatchObject({ level: 'warning', sentence: 'Unhealthy: n3. Leader n1. Can lose 0 of 3 voters.' })
  expect(judge({ leader: 'n1', failureTolerance: 1, members: [member('n1'), member('n2'), member('n3', { lowOnMemory: true })] })).toMatchObject({ level: 'warning', sentence: 'Refusing requests for lack of memory: n3. Leader n1. Can lose 1 of 3 voters.' })
  expect(judge({ leader: 'n1', members: [member('n1'), member('n2', { keysWarning: 'its keys differ' })] })).toMatchObject({ level: 'warning', sentence: expect.stringContaining('Keys differ: n2.') })
  expect(judge({ leader: 'n1', members, notes: ['There is no continuous backup.'] }).level).toBe('good')
  expect(judge({ members })).toMatchObject({ level: 'bad', sentence: 'No leader is known.' })
  expect(judge({ notServing: 'the cluster has no leader at the moment', members }).advice).toContain('Restart the unreachable voters')
  expect(judge({ notServing: 'it was removed', leader: 'n1', members }).sentence).toContain('it was removed')
})

test('what stops checks, or a node, is not healthy', () => {
  const members = [member('n1'), member('n2'), member('n3')]
  const withThird = (change: Partial<MemberJson>) => judge({ leader: 'n1', members: [member('n1'), member('n2'), member('n3', change)] })
  expect(judge({ leader: 'n1', members, staleCopies: ['source "app" is stale'] })).toMatchObject({ level: 'bad', sentence: expect.stringContaining('is stale') })
  expect(judge({ leader: 'n1', members, suspensions: [{}] })).toMatchObject({ level: 'bad', sentence: expect.stringContaining('suspended') })
  expect(judge({ leader: 'n1', members: [member('n1', { draining: true })] })).toMatchObject({ level: 'bad', sentence: expect.stringContaining('The only node is out of service') })
  expect(withThird({ draining: true })).toMatchObject({ level: 'warning', sentence: expect.stringContaining('Out of service until a restart: n3.') })
  for (const change of [{ nearlyFull: true }, { backupWarning: 'full' }, { reloadWarning: 'missing' }, { awaitsVote: true }]) expect(withThird(change).level).toBe('warning')
  expect(judge({ leader: 'n1', members, strangers: [{}] }).level).toBe('warning')
  expect(judge({ leader: 'n1', members, strangers: [{ stopped: true }] }).level).toBe('good')
})

test('what is not wrong yet', () => {
  expect(warnings({ members: [member('n1', { keysWarning: 'its keys differ' })] })).toEqual(['n1: its keys differ.'])
  expect(warnings({ members: [member('n1'), member('n2')] })).toEqual([])
  const found = warnings({ members: [member('n1'), member('n2', { build: 'v2', clockSkew: '-2.5s' })] })
  expect(found).toEqual(['The members run different builds: v1 and v2.', 'Clocks differ by up to 2.5 s: n2.'])
  expect(warnings({ members: [member('n1'), member('n2', { reloadWarning: 'its key file cannot be reloaded' })] })).toEqual(['n2: its key file cannot be reloaded.'])
})

test('a majority that is healthy has to remain', () => {
  const [a, b, c] = [member('n1'), member('n2'), member('n3', { healthy: false })]
  expect(whyNotRemove({ members: [a, b, c] }, c)).toBe('')
  expect(whyNotRemove({ members: [a, b, c] }, a)).not.toBe('')
  expect(whyNotRemove({ members: [a] }, a)).not.toBe('')
  expect(whyNotRemove({ members: [a, member('n4', { voter: false })] }, member('n4', { voter: false }))).toBe('')
})
