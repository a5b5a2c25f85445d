import { afterEach, expect, test, vi } from 'vitest'
import { dropDraft, keepDraft, keptDraft } from './kept'

afterEach(() => {
  vi.restoreAllMocks()
  localStorage.clear()
})
const draft = { text: 'definition user {}', base: null }

test('a draft is kept for its author until that very text is dropped', () => {
  keepDraft('ada', draft)
  expect(keptDraft('ben')).toBeUndefined()
  dropDraft('ada', 'the text of another tab')
  expect(keptDraft('ada')).toEqual(draft)
  dropDraft('ada', draft.text)
  expect(keptDraft('ada')).toBeUndefined()
})

test.each(['{', 'null', '{"text": 1, "base": null}', '{"text": "", "base": {}}'])('%s is no draft', (stored) => {
  localStorage.setItem('pemba.draft.ada', stored)
  expect(keptDraft('ada')).toBeUndefined()
})

test('a full storage is reported', () => {
  vi.spyOn(Storage.prototype, 'setItem').mockImplementation(() => { throw new Error('full') })
  expect(keepDraft('ada', draft)).toBe(false)
})
