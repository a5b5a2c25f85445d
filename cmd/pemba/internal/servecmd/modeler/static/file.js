// A version of a BPMN file is { xml, encoding, original, lost }. Only a file that is not
// UTF-8 has `encoding` and its `original` bytes. Only an edited one has `lost`, which names
// what the editor has removed.

const maxBytes = 2 << 20 // Pemba's limit

export const same = (a, b) => a?.xml === b?.xml && a?.encoding === b?.encoding
export const fits = (xml) => new Blob([xml]).size <= maxBytes

/** fromServer reads the version that the page contains. */
export function fromServer(json) {
  const { original, ...version } = JSON.parse(json)
  return { ...version, original: original && Uint8Array.from(atob(original), (c) => c.charCodeAt(0)) }
}

export function download({ xml, original }) {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([original ?? xml], { type: 'application/xml' }))
  link.download = document.querySelector('h1').textContent + '.bpmn'
  link.click()
  URL.revokeObjectURL(link.href)
}

/** read decodes a file by its byte order mark, as UTF-8, or else by its declaration. */
export async function read(file) {
  if (file.size > maxBytes) throw new Error(`it has ${file.size.toLocaleString('en')} bytes, and the limit is 2 MiB (${maxBytes.toLocaleString('en')} bytes). Split it into smaller files`)
  const original = new Uint8Array(await file.arrayBuffer())
  const decode = (encoding) => {
    try {
      return { xml: new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(original), encoding, original }
    } catch (cause) {
      throw new Error(`it cannot be read as ${encoding}. Save it as UTF-8`, { cause })
    }
  }
  if (original[0] === 0xff && original[1] === 0xfe) return decode('utf-16le')
  if (original[0] === 0xfe && original[1] === 0xff) return decode('utf-16be')
  if (original.includes(0)) throw new Error('it is not UTF-8 text. Save it as UTF-8')
  try {
    return { xml: decode('utf-8').xml }
  } catch {
    const declared = /^\s*<\?xml[^>]*encoding\s*=\s*["'](?!utf)([\w.:-]+)/i.exec(decode('latin1').xml)
    if (!declared) throw new Error('it is not UTF-8, and declares no other encoding. Save it as UTF-8')
    return decode(declared[1].toLowerCase())
  }
}
