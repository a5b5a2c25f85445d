import { plural } from '../format'

const relationships = (n: string) => plural(n, 'relationship')

export const plan = {
  planning: 'Planning the change',
  reason: 'Reason (optional)',
  counts: {
    added: 'would be added.',
    changed: 'would get another caveat or expiration.',
    deleted: 'would be deleted.',
    unchanged: 'would not change.',
  },
  nothing: (noun: string) => `No ${noun} would change.`,
  changed: 'The plan has changed',
  changedHint:
    'This attempt wrote nothing, because the relationships changed after you saw the plan. Review the new plan, and confirm again.',
  stopped: 'The change was stopped. Some or all of it may have been written; you can undo that in Changes.',
  uncertain: (action: string) => `The change may have been written. Select ${action} again to find out; nothing is written twice.`,
  allow: {
    gain: { label: 'Allow this delete to give access', description: 'No ban is kept then. You see the new plan before you confirm.' },
    bans: { label: 'Also delete the kept bans', description: 'That gives access. You see the new plan before you confirm.' },
    remaining: { label: 'Accept what remains', description: 'The delete then counts as complete. It deletes nothing more.' },
    suspend: { label: 'Suspend checks meanwhile', description: 'Checks of the affected permissions fail until the change is complete.' },
  },
  keepsBans: 'The kept bans stay.',
  ban: (subject: string) => `Ban ${subject} directly`,
  banTitle: 'Ban directly',
  banHint: 'Choose the relation that bans. The delete is then planned again.',
  bannedSince: 'A direct ban was added afterward.',
  openStores: 'Open Stores',
  keptBans: {
    planned: (n: string) => `${relationships(n)} would be kept`,
    written: (n: string) => `${relationships(n)} kept`,
    why: 'Deleting a ban that still has an effect would give access.',
  },
  gains: {
    planned: 'This change gives access',
    written: 'This change gave access',
    possible: 'This change may give access',
    comparing: 'This change may lift a ban. Checking whether that gives access…',
    incomplete: 'It may lift a ban, and the comparison did not finish.',
    interrupted: 'Once it is complete:',
  },
} as const
