// The draft of a schema outlives the page, in this browser, for its author.
import type { Live } from '../../api/schemaTools'

/** Kept is a draft with the schema that it began with, by which a later one is noticed. */
export type Kept = { text: string; base: Live }

const key = (who: string) => `pemba.draft.${who}`

export function keptDraft(who: string): Kept | undefined {
  try {
    const { text, base } = JSON.parse(localStorage.getItem(key(who)) ?? '{}') as Kept
    return [text, ...(base === null ? [] : [base.text, base.revision, base.token])].every((part) => typeof part === 'string') ? { text, base } : undefined
  } catch {
    return undefined
  }
}

/** keepDraft tells whether the browser took the draft. */
export function keepDraft(who: string, draft: Kept): boolean {
  try {
    localStorage.setItem(key(who), JSON.stringify(draft))
    return true
  } catch {
    return false
  }
}

/** dropDraft forgets a draft, unless another tab has replaced it with its own. */
export function dropDraft(who: string, text: string): void {
  if (keptDraft(who)?.text === text) localStorage.removeItem(key(who))
}
