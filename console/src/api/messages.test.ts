import { expect, test } from 'vitest'
import { ApiError } from './errors'
import { messageOf } from './messages'

test.each([
  ['the time limit of one call was reached (set by --stream-timeout)', 'The time limit of one call was reached.'],
  ['revision 3 is too old (see --retention); recover older data from a backup', 'Revision 3 is too old; recover older data from a backup.'],
  [
    'revision 3 has changes outside that scope; undo the part with --filter, or use another key',
    'Revision 3 has changes outside that scope.',
  ],
  ['change them there, or serve with --portal-raw-writes', 'Change them there.'],
  ['the leader left (before that, 5 relationships were deleted in 2 transactions; repeat the call)', 'The leader left.'],
  ['the prefix was ignored. Let proxies pass the header Pemba-Encoded-Ids', 'The prefix was ignored.'],
  ['doc:a--b (pemba-source/app) does not exist', 'doc:a--b (pemba-source/app) does not exist.'],
  ['--backup-key is missing', expect.stringContaining('Details')],
])('%s', (message, want) => expect(messageOf(new Error(message))).toEqual(want))

test('a cause that the page does not know still loses its options', () => {
  const details = [{ '@type': 'google.rpc.ErrorInfo', reason: 'INCOMPLETE', metadata: { cause: 'new' } }]
  const message = 'access remains; pass --allow-remaining (the header Pemba-Allow-Remaining: true)'
  expect(messageOf(new ApiError({ code: 9, message, details }, '', 400))).toBe('Access remains.')
})
