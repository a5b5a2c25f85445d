import { expect, test } from 'vitest'
import { remainingTitle } from './remaining'

const published = 'access to the published diagrams of the model “Claims”, like all users of Modeler.'
const editor = 'access to the model “Claims” as editor through the group “Reviewers”.'

test.each([
  [[`A keeps ${published}`], 'Saved. A keeps access to the published diagrams.'],
  [[`A and B keep ${editor}`], 'Saved. A and B keep access.'],
  [[`A keeps ${published}`, `A keeps ${editor}`], 'Saved. A keeps access.'],
  [[`A would, if reactivated, regain ${editor}`], 'Saved. A would, if reactivated, regain access.'],
  [[`A keeps ${published}`, `B keeps ${editor}`, `C keeps ${editor}`], 'Saved. B keeps access. C keeps access. More access remains.'],
  [
    [`A keeps ${published}`, 'Access also remains by 2 other paths.'],
    'Saved. A keeps access to the published diagrams. More access remains.',
  ],
  [['Access also remains by 2 other paths.'], 'Saved, but access remains'],
])('the title of %j', (sentences, title) => {
  expect(remainingTitle(sentences.map((sentence) => ({ kind: 'role_kept', sentence })))).toBe(title)
})
