import { useMe } from '../../api/me'

/** useDraftKey names the draft that the browser keeps for this author and store. */
export function useDraftKey(storeId: string): string {
  const me = useMe()
  return `${me.person?.id ?? me.operator}.${storeId}`
}
