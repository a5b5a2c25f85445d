// Doing a job without a mouse.
import assert from 'node:assert/strict'

/** keyboard drives a page with keys alone. steps counts what would be a click for somebody with a mouse. */
export function keyboard(page) {
  const repeat = async (key, target, there) => {
    const element = await target.elementHandle()
    for (let i = 0; !await element.evaluate(there); i++) {
      assert.ok(i < 150, `${key} does not lead to ${target}`)
      await page.keyboard.press(key)
    }
  }
  const focused = (e) => e === document.activeElement
  const reach = async (target) => {
    const behind = await target.evaluate((e) => !!(e.compareDocumentPosition(document.activeElement) & Node.DOCUMENT_POSITION_FOLLOWING))
    await repeat(behind ? 'Shift+Tab' : 'Tab', target, focused)
  }
  const keys = {
    steps: 0,
    async press(target, key = 'Enter') {
      await reach(target)
      await page.keyboard.press(key)
      keys.steps++
    },
    async type(field, text) {
      await reach(field)
      await page.keyboard.type(text)
    },
    /** pick takes an option of the list that is open. */
    async pick(name) {
      const option = page.getByRole('option', { name }).first()
      await repeat('ArrowDown', option, (e) => e.hasAttribute('data-combobox-selected'))
      await page.keyboard.press('Enter')
      keys.steps++
    },
  }
  return keys
}
