import { use } from 'react'
import { PortalNames } from '../api/portal/names'
import { decodeObjects } from '../lib/ids'

/** useDecoder returns decodeObjects, except inside an OpenFGA store, whose ids are not encoded. */
export function useDecoder(): (text: string) => string {
  return use(PortalNames) ? decodeObjects : String
}
