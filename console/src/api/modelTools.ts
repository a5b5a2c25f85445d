import { useQuery } from '@tanstack/react-query'
import { texts } from '../lib/texts'
import { post } from './client'
import type { DiagnoseModelResponseJson, ParseStoreFileResponseJson } from './gen/pemba/console/v1/model_tools_pb'
import type { Tuple } from './stores'

const path = '/pemba/console/v1/model/'
const maxFile = 2 << 20 // bytes, as on the server

/** StoreFile is the content of a file. Its model is a text, and empty if it has none. */
export type StoreFile = { name: string; model: string; tuples: Tuple[]; tests: number }

export const diagnoseModel = (modelText: string, signal: AbortSignal) => post<DiagnoseModelResponseJson>(path + 'diagnose', { modelText }, { signal })

/** useModelDiagnosis keeps the previous text's result as a placeholder. */
export const useModelDiagnosis = (text: string, enabled = true) => useQuery({
  queryKey: ['model diagnosis', text],
  queryFn: ({ signal }) => diagnoseModel(text, signal),
  placeholderData: (old) => old,
  gcTime: 60_000,
  staleTime: Infinity,
  enabled,
})

/** parseStoreFile sends bytes, so that the server detects the encoding. */
export async function parseStoreFile(file: File): Promise<StoreFile> {
  if (file.size > maxFile) throw new Error(texts.stores.importing.tooLarge)
  const content = btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join(''))
  const r = await post<ParseStoreFileResponseJson>(path + 'parse-file', { name: file.name, content })
  const tuples = (r.tuples ?? []).map(({ user = '', relation = '', object = '', condition, context }) =>
    ({ user, relation, object, ...(condition ? { condition: { name: condition, context: context ?? {} } } : {}) }))
  return { name: file.name, model: r.modelText ?? '', tuples, tests: r.tests ?? 0 }
}
