import { plural } from '../format'

const people = (n: number) => plural(n, 'user')

export const invite = {
  button: 'Invite',
  title: 'Invite users',
  addresses: 'Email addresses',
  addressesHint: 'Type or paste them, separated by commas or lines. Users can correct their names later, under My account.',
  example: 'ada.min@example.com, Ben Holm <ben@example.com>',
  recognised: 'Users to invite',
  unread: (parts: string) => `No email address in ${parts}. An address looks like name@example.com.`,
  tooMany: (most: number) => `At most ${most} users can be invited at once. Use Import CSV for more.`,
  service: 'Service',
  noService: 'None for now',
  role: 'Role',
  groups: 'Groups',
  message: 'Invitation message',
  send: (n: number) => (n > 0 ? `Invite ${people(n)}` : 'Invite'),
  progress: (done: number, all: number) => `${done} of ${all} done`,
  results: 'Invitations',
  byHand: 'No mail server is configured, so no email was sent. Send each user their link yourself. The links are shown only once.',
  states: { invited: 'Invited by email', known: 'Already registered; nothing changed', extended: 'Already registered; access added' },
  deactivated: 'This user is deactivated and cannot sign in. Activate them first.',
  stopped: 'Stopped before this user was invited.',
  notInGroup: (group: string, why: string) => `Not added to ${group}: ${why}`,
  copy: 'Copy link',
  copyAll: 'Copy all links',
  linkOf: (name: string) => `Link for ${name}`,
  retry: (n: number) => `Retry for ${people(n)}`,
  done: 'Done',
}
