import { count } from '../format'

/** Selected rows, and whom an action on them affects. */
export const selection = {
  label: 'Selected rows',
  all: (n: number) => `Select all ${count(n)} that match the filter`,
  none: 'Clear selection',
  clearFirst: 'This is not limited to the selected rows. Clear the selection first.',
  hidden: (n: number) => `${count(n)} not shown in the list`,
  hiddenOne: 'not shown in the list',
  more: (n: number) => `${count(n)} more`,
  notStarted: (n: number) => `${count(n)} left unchanged`,
}
