// The canvas of bpmn-js: its modeler for users who may save, its viewer for all others.
import { fits } from './file.js'
import { notShown, notWritten, parse } from './omissions.js'
import { $, editable, reason } from './page.js'

await document.fonts.load('12px Inter').catch(() => undefined) // labels are wrapped by their width in this font

/** Editor opens a diagram by its position in the file, because it need not have an id. */
class Editor extends window.BpmnJS {
  position // undefined: the first that is not empty
  diagrams = []

  async open() {
    this.diagrams = [...this.getDefinitions().diagrams ?? []] // drawing adds one for each collapsed subprocess
    if (this.diagrams.length === 0) throw new Error('it has no layout (BPMNDiagram)')
    if (!this.diagrams[this.position]) this.position = Math.max(0, this.diagrams.findIndex((d) => d.plane?.planeElement?.length))
    return super.open(this.diagrams[this.position])
  }
}

export const bpmn = new Editor({ container: $('canvas'), textRenderer: { defaultStyle: { fontFamily: 'Inter, sans-serif' } } })
const canvas = bpmn.get('canvas')

/** toXML writes the file with all its diagrams; indented, unless that makes it too large. */
export async function toXML() {
  const { xml } = await bpmn.saveXML({ format: true })
  return fits(xml) ? xml : (await bpmn.saveXML()).xml
}

/** draw shows one diagram of a file. It names what is `hidden`, and what is `lost` by an edit. */
export async function draw(xml, position) {
  const text = xml.replace(/^\ufeff?(\s*<\?xml\s[^>]*>)?/, '') // it is decoded already
  Object.assign(bpmn, { position, diagrams: [] })
  const { warnings } = await bpmn.importXML(text).finally(listDiagrams)
  const file = parse(text)
  if (file.error) {
    const unread = [`whatever depends on invalid XML (${file.error})`, ...warnings.map(reason)]
    return { hidden: unread, lost: editable ? unread : [] }
  }
  const hidden = notShown(file, opened(file), (id) => id && bpmn.get('elementRegistry').get(id))
  return { hidden, lost: editable ? notWritten(file, parse((await bpmn.saveXML()).xml), bpmn.get('moddle')) : [] }
}

/** opened tells the diagrams of a file that are on the canvas, or that bpmn-js has rejected, from those that can be chosen instead. */
function opened(file) {
  const onCanvas = new Set(canvas.getRootElements().map((root) => root.di?.$parent))
  const others = new Set()
  let next = 0
  for (const e of file.root.querySelectorAll('BPMNDiagram')) {
    const diagram = bpmn.diagrams[next]
    if (!diagram || (diagram.id ?? '') !== e.id) continue
    if (!onCanvas.has(diagram)) others.add(e)
    next++
  }
  return (e) => !others.has(e)
}

function listDiagrams() {
  const { diagrams, position } = bpmn
  $('sheets').replaceChildren(...diagrams.map((d, i) => new Option(`${i + 1} of ${diagrams.length}: ${d.name || d.plane?.bpmnElement?.name || d.id || 'Untitled'}`)))
  $('sheets').selectedIndex = position
  $('sheets').hidden = diagrams.length < 2
}

bpmn.on('root.set', ({ element }) => { // also when a subprocess is entered on the canvas
  const position = bpmn.diagrams.indexOf(element.di?.$parent)
  if (position >= 0) $('sheets').selectedIndex = position
})

/** fit shows the whole diagram, clear of the palette and the watermark. */
export function fit() {
  canvas.resized()
  const { inner, outer } = canvas.viewbox()
  const palette = ($('canvas').querySelector('.djs-palette')?.offsetWidth ?? 0) * 1.25
  const scale = Math.min(1.2, (outer.width - palette - 40) / inner.width, (outer.height - 90) / inner.height)
  const [width, height] = [outer.width / scale, outer.height / scale]
  canvas.viewbox({ x: inner.x - (width + palette / scale - inner.width) / 2, y: inner.y - (height - inner.height) / 2, width, height })
}

$('fit').onclick = fit
addEventListener('resize', fit)
addEventListener('toggle', () => canvas.resized(), { capture: true })
$('zoom-in').onclick = () => bpmn.get('zoomScroll').stepZoom(1)
$('zoom-out').onclick = () => bpmn.get('zoomScroll').stepZoom(-1)
$('canvas').querySelector('.djs-container > svg').ariaLabel = 'Drawing of the steps'

if (editable) {
  bpmn.on('directEditing.activate', () => { $('canvas').querySelector('[contenteditable]')?.setAttribute('dir', 'auto') })
  const commands = bpmn.get('commandStack')
  $('undo').onclick = () => commands.undo()
  $('redo').onclick = () => commands.redo()
  bpmn.on(['commandStack.changed', 'import.done'], () => {
    $('undo').disabled = !commands.canUndo()
    $('redo').disabled = !commands.canRedo()
  })
}
