import { plural } from '../format'

const people = (n: number) => plural(n, 'person', 'people')

export const invite = {
  button: 'Invite',
  title: 'Invite people',
  addresses: 'E-mail addresses',
  addressesHint: 'Type or paste them, separated by commas or lines. People can correct their names when they accept.',
  example: 'ada.min@example.com, Ben Holm <ben@example.com>',
  recognised: 'People to invite',
  unread: (parts: string) => `No e-mail address in ${parts}. An address looks like name@example.com.`,
  tooMany: (most: number) => `At most ${most} people can be invited at once. Use Import CSV for more.`,
  service: 'Service',
  noService: 'None for now',
  role: 'Role',
  groups: 'Groups',
  message: 'Message in the invitation',
  send: (n: number) => (n > 0 ? `Invite ${people(n)}` : 'Invite'),
  progress: (done: number, all: number) => `${done} of ${all} done`,
  results: 'Invitations',
  byHand: 'No mail server is set up, so no mail was sent. Send each person their link yourself: the links are shown only once.',
  states: { invited: 'Invited by mail', known: 'Already registered', extended: 'Already registered; access added' },
  stopped: 'Stopped before this person was invited.',
  notInGroup: (group: string, why: string) => `Not added to ${group}: ${why}`,
  copy: 'Copy link',
  copyAll: 'Copy all links',
  linkOf: (name: string) => `Link for ${name}`,
  retry: (n: number) => `Try again for ${people(n)}`,
  done: 'Done',
}
