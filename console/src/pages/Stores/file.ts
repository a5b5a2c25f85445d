// Writes store files, as `fga store import` and `pemba import openfga` read them.
import type { Tuple } from '../../api/stores'

/** JSON leaves these characters unescaped; YAML forbids them or reads them as line breaks. */
const special = /[\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]/g

const flow = (value: unknown): string => JSON.stringify(value).replace(special, (c) => '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0'))

export function storeFile(name: string, model: string, tuples: Tuple[]): string {
  const block = /^model\n[ -~\n]*$/.test(model) ? '|\n' + model.trimEnd().replace(/^(?=.)/gm, '  ') : flow(model)
  const lines = tuples.map(({ user, relation, object, condition }) => `\n  - ${flow({ user, relation, object, condition: condition ?? undefined })}`)
  return `name: ${flow(name)}\nmodel: ${block}\ntuples:${lines.join('') || ' []'}\n`
}
