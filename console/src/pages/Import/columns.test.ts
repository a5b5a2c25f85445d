import { describe, expect, test } from 'vitest'
import { guess, guessed, mapped } from './columns'

describe('guess', () => {
  test('columns are what the server takes them for', () => {
    expect(guess([{ name: 'E-Mail', holds: 'email' }, { name: 'Vorname', holds: 'given_name' }, { name: 'Shoes' }, {}], {})).toEqual({ 'E-Mail': 'email', Vorname: 'given_name' })
  })
  test('what was chosen before counts more', () => {
    expect(guess([{ name: 'login' }], { login: 'email' })).toEqual({ login: 'email' })
  })
  test('no two columns are the same thing', () => {
    expect(guess([{ name: 'login' }, { name: 'mail', holds: 'email' }], { login: 'email' })).toEqual({ login: 'email' })
  })
})

test('the server is told of every column, also of those that are left out', () => {
  expect(mapped([{ name: 'mail' }, { name: 'shoe' }, {}], { mail: 'email' })).toEqual({ mail: 'email', shoe: '', '': '' })
})

test('a preselected status is never sent as a mapping', () => {
  const columns = [{ name: 'Status', holds: 'active' }, { name: 'Stage', guessedStatus: true }, { name: 'Blocked', holds: 'inactive' }, { name: 'Gone' }]
  const remembered = { Status: 'job_title', Gone: 'inactive', Absent: 'active' } as const
  const mapping = guess(columns, remembered)
  expect(mapped(columns, mapping)).toEqual({})
  expect(guessed(mapping, remembered)).toEqual({ Gone: 'inactive' })
  expect(mapped(columns, { ...mapping, Status: 'active' })).toEqual({ Status: 'active' })
})
