// The ID encoding of internal/protocol/objectid. "Bytes" are strings with one character per byte.

/** @param {string} byte */
const hex = (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0");
/** @param {string} escaped */
const unhex = (escaped) => String.fromCharCode(parseInt(escaped.slice(1), 16));
/** @param {string} bytes */
const encodeBytes = (bytes) => (/^(?!=_)[\w/|=+-]{1,1024}$/.test(bytes) ? bytes : "=_" + bytes.replace(/[^\w/|+-]/g, (b) => "=" + hex(b)));

/** @param {string} id */
export function decodeBytes(id) {
  const bytes = id.slice(2).replace(/=[0-9a-f]{2}/g, unhex);
  return encodeBytes(bytes) === id ? bytes : id;
}

/** @param {string} name */
export function encodeId(name) {
  if (typeof name !== "string") throw new TypeError(`encodeId() takes a string, not ${typeof name}.`);
  if (!name) return ""; // a missing name must be refused, not treated as a subject
  // TextEncoder would give all unpaired surrogates the same ID; this throws.
  return encodeBytes(encodeURIComponent(name).replace(/%../g, unhex));
}

/** @param {string} id */
export function decodeId(id) {
  const bytes = decodeBytes(id);
  try {
    return bytes === id ? id : decodeURIComponent(bytes.replace(/./gs, (b) => "%" + hex(b)));
  } catch {
    return id; // not UTF-8
  }
}
