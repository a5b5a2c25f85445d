import { plural } from '../format'

const relationships = (n: string) => plural(n, 'relationship')

export const plan = {
  planning: 'Planning the change',
  counts: {
    added: (n: string) => `${relationships(n)} would be added.`,
    changed: (n: string) => `${relationships(n)} would get another caveat or expiration.`,
    deleted: (n: string) => `${relationships(n)} would be deleted.`,
    unchanged: (n: string) => `${relationships(n)} would not change.`,
  },
  nothing: 'No relationship would change.',
  changed: 'The plan has changed',
  changedHint: 'Nothing was written, because the relationships changed after you saw the plan. Review the new plan, and confirm again.',
  stopped: 'The change was stopped. Some or all of it may have been written; you can undo that in Changes.',
  allowGain: 'Allow this delete to give access',
  allowGainHint: 'Nothing is deleted until you have seen the new plan and confirmed it.',
  keptBans: {
    planned: (n: string) => `${relationships(n)} would be kept`,
    written: (n: string) => `${relationships(n)} kept`,
    why: 'Deleting a ban that still has an effect would give access.',
  },
  gains: {
    planned: 'This change gives access',
    written: 'This change gave access',
    possible: 'This change may give access',
    comparing: 'This change deletes exclusions, such as bans. Checking whether that gives access…',
    incomplete: 'It deletes exclusions, such as bans, and the comparison did not finish.',
    interrupted: 'Once it is complete:',
  },
} as const
