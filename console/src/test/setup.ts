import '@testing-library/jest-dom/vitest'
import { cleanup, configure } from '@testing-library/react'
import { afterEach, beforeEach } from 'vitest'
import { resetOwner } from '../api/owner'
import { sessionBegan } from '../api/session'

// What is waited for comes, or the test fails: how long it takes is the machine's business.
configure({ asyncUtilTimeout: 60_000 })

afterEach(cleanup)

// Each test stands for a new document, but the files of a worker share their modules.
beforeEach(resetOwner)
beforeEach(sessionBegan)

// What jsdom lacks of a browser.
window.matchMedia ??= ((media: string) => ({
  matches: false, media, onchange: null, addEventListener: () => undefined, removeEventListener: () => undefined,
  addListener: () => undefined, removeListener: () => undefined, dispatchEvent: () => false,
})) as typeof window.matchMedia
globalThis.ResizeObserver ??= class {
  observe(): void { return }
  unobserve(): void { return }
  disconnect(): void { return }
}
Element.prototype.scrollIntoView ??= () => undefined

// CodeMirror measures text ranges, and jsdom has no layout.
Range.prototype.getClientRects = () => document.body.getClientRects()
