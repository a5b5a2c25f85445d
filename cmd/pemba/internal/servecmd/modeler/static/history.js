// Another person may sign in while a page is in the back/forward cache, so it is never shown again.
addEventListener('pagehide', (e) => {
  if (e.persisted) document.body.hidden = true
})
addEventListener('pageshow', (e) => {
  if (e.persisted) location.reload()
})
