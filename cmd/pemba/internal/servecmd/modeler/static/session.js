// A page belongs to the user who loaded it, but all tabs share one cookie.
const person = document.getElementById('person')

/** checkSession leaves the page if its user is no longer the one who is signed in. Their drafts stay in the browser. */
export async function checkSession() {
  if (!person || document.hidden || document.body.hidden) return
  const answer = await fetch('/session', { headers: { Accept: 'text/plain' } }).catch(() => undefined)
  if (answer?.status === 401) return leave(() => location.reload())
  if (!answer?.ok) return // unknown, but the server refuses the forms of another session anyway
  const now = await answer.json()
  if (now.user !== person.dataset.user) return leave(() => location.replace('/'))
  // The same user may have signed in again, or have a new name.
  person.textContent = now.name
  person.dataset.session = now.session
  for (const field of document.getElementsByName('session')) field.value = now.session
}

function leave(go) {
  document.body.hidden = true // the next page may load slowly
  go()
}

document.addEventListener('visibilitychange', checkSession)
addEventListener('focus', checkSession) // a window beside another stays visible

// Another person may sign in while a page is in the back/forward cache, so it is never shown again.
addEventListener('pagehide', (e) => {
  if (e.persisted) document.body.hidden = true
})
addEventListener('pageshow', (e) => {
  if (e.persisted) location.reload()
})
