// Saving, and never losing what is not saved: every change is kept in the browser as a
// draft until Pemba has accepted it.
import { bpmn, draw, fit, toXML } from './canvas.js'
import * as draft from './draft.js'
import { download, fromServer, read, same } from './file.js'
import { $, complain, editable, kept, make, reason } from './page.js'
import { checkSession } from './session.js'
import './steps.js'

const comment = kept('comment')
let stored = fromServer($('stored').textContent)
let shown = $('diagram').dataset.shown // the server's mark of what is stored
let unsaved // the version to save, if it differs from `stored`
let drawn // the version on the canvas, before any edit
let lost = [] // what an edit removes from it
let keeping = Promise.resolve() // until `unsaved` and the draft have the last change
let waiting = false // a change is queued, and will include later ones
let busy = false

const finishLabel = () => editable && bpmn.get('directEditing').complete()

/** inTurn runs what changes the canvas or the draft, one task after the other. */
function inTurn(task) {
  keeping = keeping.then(task).catch((e) => complain(`The last change failed: ${reason(e)}.`))
  return keeping
}

/** keep makes a version the one to save, and reports whether the browser has stored it. */
async function keep(version) {
  if (same(version, stored)) return forget(unsaved)
  unsaved = version
  const ok = await draft.set({ ...version, shown })
  $('status').textContent = ok ? 'Unsaved changes' : 'Unsaved changes, which this browser cannot keep'
  return ok
}

function changed() {
  if (waiting) return
  waiting = true
  inTurn(async () => {
    waiting = false
    await keep(bpmn.get('commandStack').canUndo() ? { xml: await toXML(), lost } : drawn)
  })
}

/** forget drops the draft, unless it is that of another window. */
async function forget(version) {
  if (same(await draft.get(), version)) await draft.remove()
  if (unsaved) $('status').textContent = ''
  unsaved = undefined
  $('draft').hidden = true
}

/** act sends an action with the unsaved changes, which the server saves first. */
async function act(action) {
  finishLabel()
  await keeping
  const sent = unsaved
  const body = new URLSearchParams({ session: $('person').dataset.session, ...sent && { content: sent.xml, encoding: sent.encoding ?? '', shown }, ...action === 'comment' && { text: $('comment').value, form: $('diagram').dataset.form } })
  const answer = await fetch(`${location.pathname}/${action}`, { method: 'POST', body, headers: { Accept: 'text/plain' }, signal: AbortSignal.timeout(30_000 + Math.ceil((sent?.xml.length ?? 0) / 20)) })
    .catch(() => new Response('Modeler Services cannot be reached. Try again.', { status: 503 }))
  if (answer.headers.has('Saved')) {
    await inTurn(() => {
      const newest = unsaved ?? stored // it may have been changed again meanwhile
      stored = sent
      shown = answer.headers.get('Saved')
      return keep(newest)
    })
  }
  if (editable && !unsaved) $('status').textContent = 'Saved'
  if (!answer.ok) {
    complain(await answer.text() + (!unsaved ? '' : await inTurn(() => keep(unsaved ?? stored)) ? ' Your changes are kept in this browser.' : ' Download the diagram to keep your changes.'))
    if (answer.status === 409) await checkSession()
    return
  }
  complain()
  if (action === 'comment') comment.set(null)
  if (action !== 'save') location.replace(`${location.pathname}?done=${action}`)
}

function list(id, names) {
  const items = document.createDocumentFragment()
  for (const name of names) items.append(make('li', { textContent: name }))
  $(id).querySelector('ul').replaceChildren(items)
  $(id).querySelector('.count').textContent = names.length === 1 ? '1 part' : `${names.length} parts`
  $(id).hidden = names.length === 0
}

/** open draws a diagram of a version. It returns the error if it cannot. */
async function open(version, position) {
  const found = await draw(version.xml, position).catch((error) => ({ error, hidden: [], lost: [] }))
  drawn = version
  lost = [...new Set([...version.lost ?? [], ...found.lost])]
  list('not-shown', found.hidden)
  list('not-kept', lost)
  complain(found.error && `This diagram cannot be drawn: ${reason(found.error)}. You can still download it.`)
  $('canvas').classList.toggle('undrawn', !!found.error)
  if (!found.error) fit() // the lists take their room from the canvas
  return found.error
}

async function importFile(file) {
  const version = await read(file).catch((e) => complain(`${file.name} was not imported: ${reason(e)}.`))
  if (!version) return
  const { position } = bpmn
  const error = await open(version)
  if (error && bpmn.diagrams.length < 2) { // otherwise another diagram can be chosen
    await open(unsaved ?? stored, position)
    complain(`${file.name} is not a BPMN 2.0 diagram: ${reason(error)}.`)
    return
  }
  await keep(version)
  if (unsaved) offerDraft(`${file.name} replaces the diagram when you save.`)
  else $('status').textContent = 'This file is already saved'
}

function offerDraft(note, version) {
  $('draft').hidden = false
  $('draft-note').textContent = note
  $('download-draft').onclick = () => inTurn(() => download(unsaved ?? version ?? stored))
  $('discard').onclick = () => confirm('Discard your unsaved changes?') && inTurn(async () => {
    await forget(unsaved ?? version)
    await open(stored)
  })
}

/** restore offers what an earlier visit left unsaved. */
function restore(left) {
  if (same(left, stored)) return forget(left) // it was saved, and only the answer was lost
  if (!editable) return offerDraft('This browser has unsaved changes of yours. They come back when you can edit the diagram again.', left)
  unsaved = left
  $('status').textContent = 'Unsaved changes'
  return offerDraft('Your unsaved changes were restored.' + (left.shown === shown ? '' : ' Another version was saved meanwhile: saving replaces it.'))
}

const left = await draft.get()
if (left?.xml) await restore(left)
await open(unsaved ?? stored)

$('sheets').onchange = ({ target: { selectedIndex } }) => {
  finishLabel()
  inTurn(() => open(unsaved ?? stored, selectedIndex))
}
for (const button of document.querySelectorAll('[data-action]')) {
  button.onclick = () => {
    const { action } = button.dataset
    if (busy || (action === 'comment' && !$('comment').reportValidity())) return
    busy = true
    act(action).finally(() => { busy = false })
  }
}
$('download').onclick = async () => {
  finishLabel()
  await keeping
  download(unsaved ?? stored)
}
if ($('comment')) {
  $('comment').value ||= comment.get() ?? ''
  $('comment').oninput = (e) => comment.set(e.target.value)
}
if (editable) {
  bpmn.on('commandStack.changed', changed)
  $('import').onclick = () => { if (!unsaved || confirm('Replace your unsaved changes with a file?')) $('file').click() }
  $('file').onchange = ({ target }) => {
    const [file] = target.files
    if (file) inTurn(() => importFile(file))
    target.value = '' // so that the same file can be chosen again
  }
  addEventListener('beforeunload', (e) => {
    if (document.body.hidden) return // session.js replaces a page that the user has already left
    if (unsaved || waiting || bpmn.get('directEditing').isActive()) e.preventDefault()
    finishLabel()
  })
}
history.replaceState(null, '', location.pathname) // a reload must not say again what was done
$('actions').disabled = false
$('diagram').removeAttribute('aria-busy')
