import { beforeEach, expect, test } from 'vitest'
import { ApiError, offline } from './errors'
import { endRetries, isWrite, writeOnce } from './idempotency'

beforeEach(endRetries)

const refusal = (httpStatus: number) => new ApiError({ message: 'no' }, '', httpStatus)

/** keyOf makes a write that ends with the error, if there is one. */
async function keyOf(request: string, error?: Error): Promise<string> {
  let used = ''
  const attempt = (key: string) => {
    used = key
    return error ? Promise.reject(error) : Promise.resolve()
  }
  await writeOnce(request, attempt).catch(() => undefined)
  return used
}

test.each([offline(), refusal(502), refusal(504), refusal(401), refusal(429), new TypeError('the body broke off')])(
  'retries keep the key until one has an answer (%#)',
  async (error) => {
    const key = await keyOf('grant', offline())
    expect(await keyOf('grant', error)).toBe(key)
    expect(await keyOf('grant')).toBe(key)
    expect(await keyOf('grant')).not.toBe(key)
  },
)

test.each([400, 403, 404, 409])('a write that was refused with %i is judged again', async (status) => {
  const key = await keyOf('grant', refusal(status))
  expect(await keyOf('grant')).not.toBe(key)
})

test('a write is no retry once another has come between', async () => {
  const key = await keyOf('grant', offline())
  expect(await keyOf('revoke')).not.toBe(key)
  expect(await keyOf('grant')).not.toBe(key)
})

test('equal writes at the same time share one answer', async () => {
  const attempt = (key: string) => Promise.resolve(key)
  const [first, second, other] = await Promise.all(['grant', 'grant', 'revoke'].map((request) => writeOnce(request, attempt)))
  expect(second).toBe(first)
  expect(other).not.toBe(first)
})

test.each([
  ['POST', '/portal/v1/users', true],
  ['DELETE', '/portal/v1/groups/g', true],
  ['POST', '/portal/v1/me/sessions/end', true],
  ['POST', '/v1/relationships/write', true],
  ['POST', '/stores', true],
  ['GET', '/stores', false],
  ['POST', '/stores/s/read', false],
  ['POST', '/portal/v1/session', false],
  ['POST', '/portal/v1/subscriptions/s/users:preview-role', false],
  ['POST', '/pemba/v1/access/plan-write', false],
])('%s %s is a write: %s', (method, path, want) => {
  expect(isWrite(method, path, {})).toBe(want)
  expect(isWrite(method, path, { dryRun: true })).toBe(false)
})
