import { use } from 'react'
import { PortalNames, useNames } from '../api/portal/names'
import { decodeObjects } from '../lib/ids'

/** useDecoder returns decodeObjects, except inside an OpenFGA store, whose ids are not encoded. */
export function useDecoder(): (text: string) => string {
  return use(PortalNames) ? decodeObjects : String
}

/** useShown returns how a sentence shows each of some objects: by its name, or else by the text of its id. */
export function useShown(objects: readonly string[]): (object: string) => string {
  const names = useNames(objects)
  const decode = useDecoder()
  return (object) => names.get(object)?.name ?? decode(object)
}
