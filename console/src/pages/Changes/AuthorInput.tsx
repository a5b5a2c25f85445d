import { Autocomplete } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useQuery } from '@tanstack/react-query'
import { useMe } from '../../api/me'
import { findObjects, useNames } from '../../api/portal/names'
import { texts } from '../../lib/texts'

/** AuthorInput suggests the listed authors, and people whose name or address matches. */
export function AuthorInput({ listed, value, onChange }: { listed: string[]; value: string; onChange: (value: string) => void }) {
  const me = useMe()
  const names = useNames(listed)
  const [search] = useDebouncedValue(value, 200)
  const people = useQuery({ queryKey: ['authors', search], queryFn: ({ signal }) => findObjects(me, search, 'user', signal), retry: false })
  const matching = listed.map((actor) => names.get(actor)?.name ?? actor).filter((name) => name.toLowerCase().includes(value.toLowerCase()))
  const data = [...new Set([...matching, ...(people.data ?? []).map((p) => p.name ?? '')])].filter((name) => name && name !== value)
  return (
    <Autocomplete
      label={texts.changes.columns.actor}
      value={value}
      onChange={onChange}
      data={data}
      filter={({ options }) => options}
      autoComplete="off"
      spellCheck={false}
    />
  )
}
