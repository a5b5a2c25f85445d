import { expect, test } from 'vitest'
import { abbreviate } from './abbreviate'

const id = '0445d656-de3a-4db5-954e-d51212093d26'

test.each([
  [`app/host:${id}#owner@group:${id}#member`, 'app/host:0445d6…3d26#owner@group:0445d6…3d26#member'],
  [`user:ann cannot view host:${id}.`, 'user:ann cannot view host:0445d6…3d26.'],
  [`file:${'long.name/'.repeat(5)}a.txt`, 'file:long.n….txt'],
  [
    'user:head_of_claims_department[expiration:2030-01-31T12:00:00Z]',
    'user:head_of_claims_department[expiration:2030-01-31T12:00:00Z]',
  ],
])('%s', (text, want) => {
  const pieces = abbreviate(text)
  expect(pieces.map((p) => p.short ?? p.text).join('')).toBe(want)
  expect(pieces.map((p) => p.text).join('')).toBe(text)
})
