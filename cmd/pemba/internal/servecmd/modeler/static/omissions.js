// What bpmn-js leaves out of a file. It warns about only some of it, so the file is compared
// with the canvas, and with what bpmn-js would write.

const inModel = (e) => e.namespaceURI === 'http://www.omg.org/spec/BPMN/20100524/MODEL'
const isDrawing = (e) => e.localName === 'BPMNShape' || e.localName === 'BPMNEdge'
const drawable = /(task|event|gateway|subProcess)$|^(callActivity|transaction|sequenceFlow|messageFlow|textAnnotation|data(Object|Store)Reference|(sub|call)?conversation|(sub|call)Choreography)$/i
const ignoredNamespaces = ['http://www.w3.org/2000/xmlns/', 'http://www.w3.org/2001/XMLSchema-instance']
const squeeze = (text) => text.replace(/\s+/g, ' ').trim()
const quote = (text) => `“${text.length > 80 ? text.slice(0, 80) + '…' : text}”`
const depicted = (drawing) => drawing.getAttribute('bpmnElement')?.replace(/^.*:/, '')

/** parse returns a file with its elements by id, and its first syntax error if it has one. */
export function parse(xml) {
  const root = new DOMParser().parseFromString(xml, 'application/xml')
  const error = root.querySelector('parsererror')
  const elements = [...root.querySelectorAll('*')]
  return { root, elements, byId: new Map(elements.filter((e) => e.id).reverse().map((e) => [e.id, e])), error: error && squeeze((error.querySelector('div') ?? error).textContent) }
}

function describe(file, e) {
  if (isDrawing(e)) {
    const target = file.byId.get(depicted(e))
    return `drawing of ${target && inModel(target) ? describe(file, target) : `an unknown element (${depicted(e) || e.id || 'no id'})`}`
  }
  const name = squeeze(e.getAttribute('name') ?? '')
  const label = (inModel(e) ? e.localName : e.tagName) + (name && ' ' + quote(name))
  const owner = e.parentElement?.closest('[id], BPMNShape, BPMNEdge')
  return e.id ? `${label} (${e.id})` : owner ? `${label} in ${describe(file, owner)}` : label
}

/** notShown names what the open diagrams should show and do not, and what is in no diagram. */
export function notShown(file, isOpen, isDrawn) {
  const names = []
  const placed = new Set()
  for (const diagram of file.elements.filter((e) => e.localName === 'BPMNDiagram')) {
    const open = isOpen(diagram)
    const seen = new Set()
    for (const drawing of diagram.querySelectorAll('BPMNShape, BPMNEdge')) {
      const id = depicted(drawing)
      if (open && !isDrawn(drawing.getAttribute('bpmnElement'))) names.push(describe(file, drawing))
      else if (open && seen.has(id)) names.push('second ' + describe(file, drawing))
      seen.add(id)
      placed.add(id)
    }
  }
  for (const e of file.elements.filter((e) => inModel(e) && drawable.test(e.localName) && !e.localName.startsWith('global'))) {
    if (!placed.has(e.id)) names.push(`${describe(file, e)}, which has no position in any diagram`)
    else if (file.byId.get(e.id) !== e) names.push(`${describe(file, e)}, whose id is used twice`)
  }
  return names
}

const ownText = (e) => squeeze([...e.childNodes].filter((n) => n instanceof Text).map((n) => n.data).join('')).replaceAll(' ', '')
const identity = (e) => JSON.stringify([e.namespaceURI, e.localName.toLowerCase(), e.id, isDrawing(e) && depicted(e), e.id || e.childElementCount ? '' : ownText(e)])
const normal = (value) => ({ true: 1, false: 0 })[value] ?? (Number.isFinite(Number(value)) ? Number(value) : squeeze(value))

/** matcher returns a function that finds the counterpart of an element, each only once. */
function matcher(elements) {
  const groups = Map.groupBy([...elements].reverse(), identity)
  return (e) => groups.get(identity(e))?.pop()
}

/** notWritten names what a file has and its rewritten copy lacks. */
export function notWritten(file, copy, moddle) {
  // Attributes that have their default value are not written.
  const defaults = new Set(moddle.getPackages().flatMap((p) => p.types).flatMap((t) => t.properties ?? [])
    .filter((p) => p.default !== undefined).map((p) => `${p.name.replace(/^.*:/, '')}=${normal(String(p.default))}`))
  // The drawings in a collapsed subprocess move to another diagram, and to its origin.
  const findDrawing = matcher(copy.elements.filter(isDrawing))
  const survives = (attribute, twin) => {
    const { namespaceURI, localName, value } = attribute
    if (!value || ignoredNamespaces.includes(namespaceURI)) return true
    const written = twin.getAttributeNS(namespaceURI, localName) ?? twin.getAttribute(localName)
    if (written === null) return defaults.has(`${localName}=${normal(value)}`)
    return localName === 'x' || localName === 'y' || normal(written) === normal(value)
  }
  const names = []
  const compare = (parent, parentTwin) => {
    const find = matcher(parentTwin.children)
    for (const node of parent.childNodes) {
      if (node instanceof Comment) names.push(`XML comment ${quote(squeeze(node.data))}`)
      else if (node instanceof ProcessingInstruction) names.push(`processing instruction ${node.target}`)
      else if (node instanceof DocumentType) names.push('document type declaration')
      if (!(node instanceof Element)) continue
      const twin = isDrawing(node) ? findDrawing(node) : find(node)
      if (!twin) {
        const text = node.childElementCount ? '' : squeeze(node.textContent)
        names.push(describe(file, node) + (text && ': ' + quote(text)))
        continue
      }
      for (const a of node.attributes) if (!survives(a, twin)) names.push(`${a.name}=${quote(a.value)} of ${describe(file, node)}`)
      if (ownText(node) !== ownText(twin)) names.push(`text in ${describe(file, node)}`)
      compare(node, twin)
    }
  }
  compare(file.root, copy.root)
  return names
}
