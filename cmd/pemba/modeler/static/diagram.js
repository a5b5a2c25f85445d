// Saving, and never losing what is not saved: every change is kept in the browser as a
// draft until Pemba has accepted it.
import { bpmn, draw, toXML } from './canvas.js'
import { $, complain, download, editable, kept, readXML } from './page.js'
import './steps.js'

const draft = kept('draft')
const comment = kept('comment')
let stored = JSON.parse($('stored').textContent)
let shown = $('diagram').dataset.shown // the server's mark of what is stored
let unsaved // the diagram as XML, if it was changed
let keeping = Promise.resolve() // until `unsaved` has the last change
let busy = false

const keep = () => draft.set({ xml: unsaved, shown })
const finishLabel = () => editable && bpmn.get('directEditing').complete()
const reason = (error) => error.message.split('\n')[0].slice(0, 160)

function changed() {
  keeping = toXML().then((xml) => {
    unsaved = xml
    $('status').textContent = keep() ? 'Unsaved changes' : 'Unsaved changes, which this browser cannot keep'
  })
}

/** forget drops the draft, unless it is that of another window. */
function forget(xml) {
  if (draft.get()?.xml === xml) draft.set(null)
  unsaved = undefined
  $('draft').hidden = true
}

/** act sends an action with the unsaved changes, which the server saves first. */
async function act(action) {
  finishLabel()
  await keeping
  const content = unsaved
  const body = new URLSearchParams({ ...content && { content, shown }, ...action === 'comment' && { text: $('comment').value } })
  const answer = await fetch(`${location.pathname}/${action}`, { method: 'POST', body, headers: { Accept: 'text/plain' }, signal: AbortSignal.timeout(30_000) })
    .catch(() => new Response('Modeler Services cannot be reached. Try again.', { status: 503 }))
  if (answer.headers.has('Saved')) {
    [stored, shown] = [content, answer.headers.get('Saved')]
    if (unsaved === content) forget(content)
    else keep() // it was changed again meanwhile
  }
  if (editable && !unsaved) $('status').textContent = 'Saved'
  if (!answer.ok) {
    complain(await answer.text() + (!unsaved ? '' : keep() ? ' Your changes are kept in this browser.' : ' Download the diagram to keep your changes.'))
    return
  }
  complain()
  if (action === 'comment') comment.set(null)
  if (action !== 'save') location.replace(`${location.pathname}?done=${action}`)
}

async function open(xml) {
  try {
    const unread = await draw(xml)
    complain(unread ? 'Parts of this diagram cannot be read and are not shown. Saving may remove them.' : '')
  } catch (e) {
    complain(`This diagram cannot be drawn: ${reason(e)}. You can still download it.`)
  }
}

async function importFile(file) {
  try {
    const unread = await draw(await readXML(file))
    complain(unread ? `Parts of ${file.name} cannot be read and were left out.` : '')
    changed()
    offerDraft(`${file.name} replaces the diagram when you save.`)
  } catch (e) {
    await open(unsaved ?? stored)
    complain(`${file.name} is not a BPMN 2.0 diagram: ${reason(e)}.`)
  }
}

function offerDraft(note, xml) {
  $('draft').hidden = false
  $('draft-note').textContent = note
  $('download-draft').onclick = () => download(unsaved ?? xml)
  $('discard').onclick = async () => {
    if (!confirm('Discard your unsaved changes?')) return
    forget(unsaved ?? xml)
    $('status').textContent = ''
    await open(stored)
  }
}

/** restore offers what an earlier visit left unsaved. */
function restore(left) {
  if (left.xml.trim() === stored) return forget(left.xml) // it was saved, and only the answer was lost
  if (!editable) return offerDraft('This browser has unsaved changes of yours. They come back when you can edit the diagram again.', left.xml)
  unsaved = left.xml
  $('status').textContent = 'Unsaved changes'
  return offerDraft('Your unsaved changes were restored.' + (left.shown === shown ? '' : ' Another version was saved meanwhile: saving replaces it.'))
}

if (draft.get()?.xml) restore(draft.get())
await open(unsaved ?? stored)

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
  $('file').onchange = async ({ target }) => {
    await importFile(target.files[0])
    target.value = '' // so that the same file can be chosen again
  }
  addEventListener('beforeunload', (e) => {
    if (unsaved || bpmn.get('directEditing').isActive()) e.preventDefault()
    finishLabel()
  })
}
history.replaceState(null, '', location.pathname) // a reload must not say again what was done
$('actions').disabled = false
$('diagram').removeAttribute('aria-busy')
