// The canvas of bpmn-js: its modeler for users who may save, its viewer for all others.
import { $, editable } from './page.js'

await document.fonts.load('12px Inter').catch(() => undefined) // labels are wrapped by their width in this font

export const bpmn = new window.BpmnJS({ container: $('canvas'), textRenderer: { defaultStyle: { fontFamily: 'Inter, sans-serif' } } })
const canvas = bpmn.get('canvas')

export const toXML = async () => (await bpmn.saveXML({ format: true })).xml

/** draw replaces the diagram, and returns how many parts of the file could not be read. */
export async function draw(xml) {
  const { warnings } = await bpmn.importXML(xml.replace(/^\s*<\?xml[^>]*>/, '')) // it is decoded already
  fit()
  return warnings.length
}

/** fit shows the whole diagram, clear of the palette and the watermark. */
function fit() {
  canvas.resized()
  const { inner, outer } = canvas.viewbox()
  const palette = ($('canvas').querySelector('.djs-palette')?.offsetWidth ?? 0) * 1.25
  const scale = Math.min(1.2, (outer.width - palette - 40) / inner.width, (outer.height - 90) / inner.height)
  const [width, height] = [outer.width / scale, outer.height / scale]
  canvas.viewbox({ x: inner.x - (width + palette / scale - inner.width) / 2, y: inner.y - (height - inner.height) / 2, width, height })
}

$('fit').onclick = fit
addEventListener('resize', fit)
$('zoom-in').onclick = () => bpmn.get('zoomScroll').stepZoom(1)
$('zoom-out').onclick = () => bpmn.get('zoomScroll').stepZoom(-1)
$('canvas').querySelector('.djs-container > svg').ariaLabel = 'Drawing of the steps'

if (editable) {
  const commands = bpmn.get('commandStack')
  $('undo').onclick = () => commands.undo()
  $('redo').onclick = () => commands.redo()
  bpmn.on(['commandStack.changed', 'import.done'], () => {
    $('undo').disabled = !commands.canUndo()
    $('redo').disabled = !commands.canRedo()
  })
}
