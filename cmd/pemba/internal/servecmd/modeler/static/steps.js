// The diagram as a list of steps, which can be read and edited without a mouse.
import { bpmn } from './canvas.js'
import { $, editable, make } from './page.js'

const registry = bpmn.get('elementRegistry')
const selection = bpmn.get('selection')
const icons = { StartEvent: 'start-event-none', EndEvent: 'end-event-none', Event: 'intermediate-event-none', Gateway: 'gateway-xor', FlowNode: 'task' }

const is = (element, type) => element.type !== 'label' && element.businessObject?.$instanceOf('bpmn:' + type)
const steps = () => registry.filter((e) => e.parent && is(e, 'FlowNode')).sort((a, b) => a.x + a.width / 2 - b.x - b.width / 2 || a.y - b.y)
const selected = () => selection.get().find((e) => is(e, 'FlowNode'))
const nameOf = (step) => step.businessObject.name || step.type.slice('bpmn:'.length).replace(/\B[A-Z]/g, (c) => ' ' + c.toLowerCase())

/** process is the process of the diagram on the canvas; of a collaboration, the first. */
function process() {
  const root = bpmn.get('canvas').getRootElement().businessObject
  return root?.$instanceOf('bpmn:Collaboration') ? root.participants?.find((p) => p.processRef)?.processRef : root
}

function showDescription() {
  $('description').value = process()?.documentation?.[0]?.text ?? ''
  $('description').disabled = !process()
}

function item(step) {
  const next = step.outgoing.filter((f) => is(f, 'SequenceFlow')).map((f) => `${f.businessObject.name || 'Then'}: ${nameOf(f.target)}`)
  const button = make('button', { value: step.id, onclick: () => select(step) })
  button.append(
    make('i', { className: 'bpmn-icon-' + icons[Object.keys(icons).find((type) => is(step, type))], ariaHidden: 'true' }),
    make('span', { dir: 'auto', textContent: nameOf(step) }),
    make('small', { dir: 'auto', textContent: next.join(' · ') }),
  )
  const li = make('li')
  li.append(button)
  return li
}

function select(step) {
  bpmn.get('canvas').scrollToElement(step, 40)
  selection.select(step)
  $('step-name')?.focus()
  $('step-name')?.select()
}

function showSelection() {
  const step = selected()
  for (const button of $('steps').querySelectorAll('button')) button.ariaPressed = String(button.value === step?.id)
  if (!editable) return
  $('step').hidden = !step
  if (!step) return
  $('step-name').value = step.businessObject.name ?? ''
  const targets = steps().filter((target) => target !== step && !step.outgoing.some((f) => f.target === target) && bpmn.get('rules').allowed('connection.create', { source: step, target }))
  $('target').replaceChildren(...targets.map((t) => new Option(nameOf(t), t.id)))
  $('target').disabled = $('connect').disabled = targets.length === 0
  for (const button of document.querySelectorAll('[data-append]')) button.disabled = is(step, 'EndEvent')
}

bpmn.on('selection.changed', showSelection)
bpmn.on('root.set', showDescription)
bpmn.on(['import.done', 'commandStack.changed'], () => {
  $('steps').replaceChildren(...steps().map(item))
  showDescription()
  showSelection()
})

if (editable) {
  const modeling = bpmn.get('modeling')
  $('step-name').oninput = (e) => modeling.updateLabel(selected(), e.target.value)
  $('connect').onclick = () => modeling.connect(selected(), registry.get($('target').value))
  $('remove').onclick = () => {
    modeling.removeElements([selected()])
    $('steps').querySelector('button')?.focus()
  }
  for (const button of document.querySelectorAll('[data-append]')) {
    button.onclick = () => {
      const step = bpmn.get('autoPlace').append(selected(), bpmn.get('elementFactory').createShape({ type: button.dataset.append }))
      bpmn.get('directEditing').cancel() // the name is typed here, not on the canvas
      select(step)
    }
  }
  $('description').oninput = (e) => {
    const first = bpmn.get('moddle').create('bpmn:Documentation', { text: e.target.value })
    modeling.updateModdleProperties(bpmn.get('canvas').getRootElement(), process(), { documentation: [first, ...process().get('documentation').slice(1)] })
  }
}
