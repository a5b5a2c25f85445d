// The unsaved version of this user and diagram. Small ones are in localStorage, which can
// be written while the page closes. Two large ones would fill it, so they are in IndexedDB.
import { $, kept } from './page.js'

const maxSmall = 256 << 10 // characters
const small = kept('draft')
const { key } = $('diagram').dataset

const database = new Promise((resolve, reject) => {
  const opening = indexedDB.open('modeler')
  opening.onupgradeneeded = () => opening.result.createObjectStore('drafts')
  opening.onsuccess = () => resolve(opening.result)
  opening.onerror = reject
}).catch(() => undefined)

/** large commits one request. It returns undefined if storage is full or forbidden. */
async function large(mode, ask) {
  const db = await database
  return db && new Promise((resolve, reject) => {
    const transaction = db.transaction('drafts', mode)
    const request = ask(transaction.objectStore('drafts'))
    transaction.oncomplete = () => resolve(request.result)
    transaction.onabort = reject
    transaction.commit()
  }).catch(() => undefined)
}

export const get = async () => small.get() ?? await large('readonly', (drafts) => drafts.get(key))

export async function remove() {
  await large('readwrite', (drafts) => drafts.delete(key))
  small.set(null) // last, because it hides an older large draft
}

/** set reports whether it worked. Calls must not overlap. */
export async function set(draft) {
  if (!draft.original && draft.xml.length <= maxSmall && small.set(draft)) return true
  if (!await large('readwrite', (drafts) => drafts.put(draft, key))) return false
  small.set(null)
  return true
}
