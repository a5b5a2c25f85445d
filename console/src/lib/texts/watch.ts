import { plural } from '../format'

export const watch = {
  about: 'Relationship changes in real time. Open a change to see its author.',
  filter: 'Filter',
  filterHint: 'Such as model#editor@user; leave empty for all',
  pause: 'Pause',
  resume: 'Resume',
  clear: 'Clear',
  waiting: 'Waiting for changes',
  waitingHint: 'New changes appear here as they are written.',
  paused: (n: number) => `Paused; ${plural(n, 'change is', 'changes are')} waiting`,
  rate: (n: string) => `${n} changes per second`,
  total: (n: number) => plural(n, 'change'),
  kept: (n: string) => `the newest ${n} are kept`,
  failed: 'Watch',
  ended: 'The server ended the watch, perhaps because a node stopped. Try again to continue from now.',
  label: 'Changes',
  columns: { time: 'Time', operation: 'Operation', relationship: 'Relationship', schema: 'Schema' },
  operations: { OPERATION_UNSPECIFIED: '', OPERATION_CREATE: 'created', OPERATION_TOUCH: 'written', OPERATION_DELETE: 'deleted' },
  schema: 'The schema was replaced',
} as const
