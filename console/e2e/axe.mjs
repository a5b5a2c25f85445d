// What axe finds wrong with a page. It takes seconds for a large one, and most of a page
// is what it was a moment ago: a part in which nothing was wrong is not judged again as
// long as it and what it lies in are the same.
import { readFileSync } from 'node:fs'

const axe = readFileSync(new URL('../node_modules/axe-core/axe.min.js', import.meta.url), 'utf8')
const rules = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice']
// What a theme changes are colours, what a narrow window changes is everything else.
const asked = { light: { runOnly: rules }, dark: { runOnly: { type: 'rule', values: ['color-contrast'] } }, narrow: { runOnly: rules, rules: { 'color-contrast': { enabled: false } } } }
const sound = { light: [], dark: [], narrow: [] } // the parts in which nothing was wrong, by their hashes

/** violations of a page in a view: light, dark or narrow. */
export async function violations(page, view) {
  const told = await page.evaluate((view) => window.judged && window.judged[view].told, view)
  if (told === undefined) {
    const session = await page.context().newCDPSession(page) // past the policy of the page
    await session.send('Runtime.evaluate', { expression: `${axe};(${prepare})()` })
    await session.detach()
  }
  const { found, parts } = await page.evaluate(judge, [view, asked[view], sound[view].slice(told).join()]) // one string travels much faster than thousands
  if (found.length === 0 && parts) sound[view].push(...parts.split(','))
  return found
}

/** prepare runs once in each document. */
function prepare() {
  window.axe.configure({ noHtml: true }) // it would copy the HTML of everything that passes
  const view = () => ({ told: 0, known: new Set() })
  window.judged = { hashes: new Map(), light: view(), dark: view(), narrow: view() }
}

/** judge runs in the page. sound are the hashes that it has not been told yet. */
async function judge([view, options, sound]) {
  const { hashes, [view]: state } = window.judged
  for (const part of sound ? sound.split(',') : []) {
    state.known.add(part)
    state.told++
  }
  const parts = []
  const exclude = []
  const small = 10 // elements, below which it costs more to leave a part out than to judge it
  const made = /mantine-[a-z0-9]{6,}|_r_[a-z0-9]+_/g // ids that differ each time
  const hash = (text) => {
    const known = hashes.get(text)
    if (known) return known
    let [a, b] = [0xdeadbeef, 0x41c6ce57]
    for (let i = 0; i < text.length; i++) {
      a = Math.imul(a ^ text.charCodeAt(i), 2654435761)
      b = Math.imul(b ^ text.charCodeAt(i), 1597334677)
    }
    hashes.set(text, `${a}.${b}`)
    return `${a}.${b}`
  }
  // A part's hash is made of those of its children, so each element is read once.
  const read = (element, above) => {
    let tag = element.localName
    for (const name of element.getAttributeNames()) tag += ` ${name}="${element.getAttribute(name)}"`
    const place = hash(above + tag.replace(made, ''))
    const children = []
    let [content, size] = [place, 0]
    for (let node = element.firstChild; node; node = node.nextSibling) {
      if (node.nodeType === Node.ELEMENT_NODE) {
        const child = read(node, place)
        children.push(child)
        content += `<${child.part}>`
        size += child.size + 1
      } else {
        content += node.data.replace(made, '')
      }
    }
    return { element, children, size, part: hash(content) }
  }
  const look = ({ element, children, size, part }) => {
    if (size < small) return
    if (state.known.has(part)) {
      exclude.push(element)
      return
    }
    parts.push(part)
    children.forEach(look)
  }
  for (const element of document.body.children) look(read(element, ''))
  const { violations } = await window.axe.run({ include: document, exclude }, { ...options, resultTypes: ['violations'], preload: false, elementRef: true })
  return { parts: parts.join(), found: violations.map((v) => `${v.id} (${v.impact}) ×${v.nodes.length}: ${v.nodes[0].element.outerHTML.slice(0, 240)} ${v.nodes[0].failureSummary.slice(0, 300)}`) }
}
