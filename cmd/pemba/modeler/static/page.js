// What the scripts of the diagram page share.
export const $ = (id) => document.getElementById(id)
export const editable = 'editable' in $('diagram').dataset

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

export function download(xml) {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([xml], { type: 'application/xml' }))
  link.download = document.querySelector('h1').textContent + '.bpmn'
  link.click()
  URL.revokeObjectURL(link.href)
}

/** readXML decodes a file by its byte order mark, as UTF-8, or else by its declaration. */
export async function readXML(file) {
  const bytes = new Uint8Array(await file.arrayBuffer())
  const decode = (encoding) => new TextDecoder(encoding, { fatal: true }).decode(bytes)
  if (bytes[0] === 0xff || bytes[1] === 0) return decode('utf-16le')
  if (bytes[0] === 0xfe || bytes[0] === 0) return decode('utf-16be')
  try {
    return decode('utf-8')
  } catch {
    const declared = /^<\?xml[^>]*encoding=["'](?!utf)([\w-]+)/i.exec(decode('latin1'))
    if (!declared) throw new Error('it is not UTF-8, and declares no other encoding')
    return decode(declared[1])
  }
}
