import { describe, expect, it } from 'vitest'
import { alphabetical, changes, grant, plan, roleChanges, savedText, type Pending } from './access'

const anna = { user: 'a', name: 'Anna Berg', email: 'a@x.example' }
const team = { group: 'g', name: 'Team' }
const entries = [{ member: anna, role: 'editor' }]
const none: Pending = new Map()
const sentences = (...args: Parameters<typeof roleChanges>) => roleChanges(...args).map((c) => `${c.member.name}: ${c.text}`)

describe('the notice after sharing', () => {
  const users = (n: number) => Array.from({ length: n }, (_, i) => ({ user: `${i}`, name: `User ${i}` }))
  it('names each change, removals first', () => {
    const present = [...entries, { member: team, role: 'editor' }]
    const p = plan(plan(grant(none, present, users(1), 'editor'), present, team, 'contributor'), present, anna, '')
    expect(savedText(p, present)).toBe('Removed Anna Berg. Added User 0 as editor. Changed Team to contributor.')
  })
  it('counts the end of a long list', () => {
    expect(savedText(grant(none, entries, users(200), 'editor'), entries)).toBe('Added User 0, User 1, User 2, and 197 more as editor.')
  })
})

describe('what the share dialog collects', () => {
  it('replaces a role, and says which', () => {
    const p = plan(none, entries, anna, 'contributor')
    expect(changes(p, entries)).toEqual([{ member: { user: 'a' }, role: 'contributor', presentRole: 'editor' }])
    expect(sentences(p, entries)).toEqual(['Anna Berg: Editor → Contributor'])
  })
  it('forgets a change that leads back to what is', () => {
    const p = plan(plan(none, entries, anna, 'contributor'), entries, anna, 'editor')
    expect(p.size).toBe(0)
  })
  it('never lowers a role by adding, not even a pending one', () => {
    expect(sentences(grant(none, entries, [anna, team], 'contributor'), entries)).toEqual(['Team: Contributor (new)'])
    const raised = grant(none, entries, [anna], 'owner')
    expect(sentences(grant(raised, entries, [anna], 'editor'), entries)).toEqual(['Anna Berg: Editor → Owner'])
  })
  it('sorts by name, whatever the case or accent', () => {
    const members = ['Zoe', 'Émile', 'bo'].map((name) => ({ member: { user: name, name } }))
    expect(alphabetical(members).map((e) => e.member.name)).toEqual(['bo', 'Émile', 'Zoe'])
  })
  it('takes a role away', () => {
    const p = plan(none, entries, anna, '')
    expect(changes(p, entries)).toEqual([{ member: { user: 'a' }, role: '', presentRole: 'editor' }])
    expect(sentences(p, entries)).toEqual(['Anna Berg: Editor → Removed'])
  })
  it('gives a group a role, and forgets it when it is taken back', () => {
    const p = plan(none, entries, team, 'editor')
    expect(changes(p, entries)).toEqual([{ member: { group: 'g' }, role: 'editor', presentRole: '' }])
    expect(plan(p, entries, team, '').size).toBe(0)
    expect(changes(p, entries, new Set(['group:g']))).toEqual([{ member: { group: 'g' }, role: 'editor', presentRole: '', include: true }])
  })
})
