// What the scripts of the diagram page share.
export const $ = (id) => document.getElementById(id)
export const editable = 'editable' in $('diagram').dataset
export const make = (tag, properties) => Object.assign(document.createElement(tag), properties)
export const reason = (error) => error.message.replace(/\s+/g, ' ').replace(/ line: (\d+) column: \d+ nested error/, (_, n) => ` in line ${Number(n) + 1}`).slice(0, 240)

/** complain shows what went wrong; without a text it clears the message. */
export function complain(text = '') {
  $('failure').textContent = text
  $('failure').hidden = !text
}

/** kept is a value that this browser keeps for this user and diagram. Storage may be full or forbidden. */
export function kept(name) {
  const key = `${name}/${$('diagram').dataset.key}`
  return {
    get() {
      try {
        return JSON.parse(localStorage.getItem(key))
      } catch {
        return null
      }
    },
    /** set reports whether it worked. An empty value is removed. */
    set(value) {
      try {
        if (value) localStorage.setItem(key, JSON.stringify(value))
        else localStorage.removeItem(key)
        return true
      } catch {
        return false
      }
    },
  }
}
