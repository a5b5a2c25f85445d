// A document belongs to the first user whom it shows. Modules, caches and components all keep
// that user's data, so nothing tries to clear them. The invariants are:
//
//   - No answer about another user reaches the pages: claim replaces the document instead.
//   - A document that is being replaced shows nothing, and sends nothing.
import type { GetMeResponseJson } from './gen/pemba/portal/v1/session_pb'

let owner: string | undefined
let destination: string | undefined // set once the document is being replaced
let tearDown: () => void = () => undefined

/** sessionChannel names the channel on which tabs say that the browser's session may have changed. */
export const sessionChannel = 'pemba.session'

export const hasOwner = (): boolean => owner !== undefined
export const hasLeft = (): boolean => destination !== undefined

/** forever is what work in a replaced document waits for. */
export const forever = (): Promise<never> => new Promise(() => undefined)

/** identity includes a key's role, because a key that replaces another may have its name and fewer rights. */
function identity(me: GetMeResponseJson): string {
  if (me.person?.id) return JSON.stringify([me.companyId, me.person.id])
  return JSON.stringify([me.operator, me.workbench, me.operations])
}

/** claim resolves if the document is this user's, or was nobody's. Otherwise it loads Home, because the address is the earlier user's too. */
export async function claim(me: GetMeResponseJson): Promise<void> {
  if (owner === undefined) {
    owner = identity(me)
    tellOtherTabs() // single sign-on passes no other code of the console
  }
  if (owner !== identity(me)) leave('/console/')
  if (hasLeft()) await forever()
}

export function tellOtherTabs(): void {
  const channel = new BroadcastChannel(sessionChannel)
  channel.postMessage(null)
  channel.close()
}

/** onLeave sets what removes the pages. */
export function onLeave(f: () => void): void {
  tearDown = f
}

/** leave replaces the document. The pages go first: the next one may load slowly, and unsaved work would ask to stay. */
export function leave(to: string): void {
  if (hasLeft()) return
  destination = to
  tearDown()
  try {
    sessionStorage.clear()
  } catch {
    // storage is off, so it holds nothing
  }
  window.location.replace(to)
}

/** reload loads the document again. One that is being replaced goes on leaving, because a plain reload would cancel that. */
export function reload(): void {
  if (destination === undefined) window.location.reload()
  else window.location.replace(destination)
}

/** resetOwner is for unit tests, each of which stands for a new document. */
export function resetOwner(): void {
  owner = undefined
  destination = undefined
}
