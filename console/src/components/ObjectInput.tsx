import { Autocomplete } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useQuery } from '@tanstack/react-query'
import { useRef, useState } from 'react'
import { stream } from '../api/client'
import { consistency } from '../api/freshness'
import type { ReadRelationshipsResponseJson } from '../api/gen/authzed/api/v1/permission_service_pb'
import { atLeast, useMe, type Me } from '../api/me'
import { findObjects, useNames } from '../api/portal/names'
import { useOutline } from '../api/schema'
import { decodeObjects, encodeObject } from '../lib/ids'
import { objectText, shortened, subjectText } from '../lib/relationship'
import { texts } from '../lib/texts'
import { Id } from './Named'

type Kind = 'resource' | 'subject'
type Props = { kind: Kind; label: string; value: string; onChange: (value: string) => void; onPick?: (value: string) => void; error?: string; description?: string; placeholder?: string; /** first gets the focus of a dialog. */ first?: boolean; /** data-path is the name of the field in its form. */ 'data-path'?: string }

const asked = 200 // relationships that are looked at for suggestions
const offered = 12

/** idsOf reads some relationships of a type for the objects in them. */
async function idsOf(kind: Kind, type: string, prefix: string, signal: AbortSignal): Promise<string[]> {
  const filter = kind === 'resource' ? { resourceType: type, ...(prefix ? { optionalResourceIdPrefix: prefix } : {}) } : { optionalSubjectFilter: { subjectType: type } }
  const found = new Set<string>()
  const lines = stream<ReadRelationshipsResponseJson>('POST', '/v1/relationships/read', { consistency: consistency(), relationshipFilter: filter, optionalLimit: asked }, { signal })
  for await (const m of lines) found.add(kind === 'resource' ? objectText(m.relationship?.resource) : subjectText(m.relationship?.subject))
  return [...found]
}

/** offers are the objects that fit what was typed: by their names, and where a type stands before it by their ids. */
async function offers(kind: Kind, text: string, types: string[], me: Me, signal: AbortSignal): Promise<string[]> {
  const colon = text.indexOf(':')
  const type = text.slice(0, Math.max(colon, 0))
  const rest = text.slice(colon + 1)
  const [named, ids] = await Promise.all([
    findObjects(me, rest, type, signal).catch(() => []),
    types.includes(type) ? idsOf(kind, type, kind === 'resource' ? rest : '', signal) : [],
  ])
  return [...named.map((o) => o.object ?? ''), ...ids.filter((id) => kind === 'resource' || id.includes(text) || decodeObjects(id).includes(text))]
}

/** ObjectInput takes an object: it finds it by its name, and takes TYPE:ID as well. It shows an encoded id as text; value has the id. */
export function ObjectInput({ kind, label, value, onChange, onPick, error, description, placeholder = '', first = false, ...rest }: Props) {
  const me = useMe()
  const types = (useOutline(atLeast(me.workbench, 'read')).data?.definitions ?? []).map((d) => d.name)
  const [settled] = useDebouncedValue(value, 200)
  const named = useNames([value]).get(value)
  const chosen = useRef(false)
  const [typing, setTyping] = useState(false) // an id may go on where another one ends
  const known = typing ? undefined : named
  const [typed, setTyped] = useState('') // decoding a half-typed id would change what follows
  const decoded = decodeObjects(value)
  const shown = encodeObject(typed) === value ? typed : decoded
  const change = (text: string) => {
    setTyped(chosen.current ? '' : text)
    setTyping(!chosen.current)
    chosen.current = false
    onChange(encodeObject(text))
  }
  const found = useQuery({
    queryKey: ['offers', kind, settled, types.length],
    queryFn: ({ signal }) => offers(kind, settled, types, me, signal),
    enabled: settled !== '' && !known,
    staleTime: 30_000,
    retry: false, // what cannot be offered is typed
    placeholderData: (old) => old,
  })
  const data = [...value.includes(':') ? [] : types.map((t) => t + ':').filter((t) => t.includes(value)), ...(value === '' ? [] : (found.data ?? []))]
  /** settle takes the only object that a typed name fits, and tells whether there was one. */
  const settle = (): boolean => {
    setTyping(false)
    const [sole, another] = value === settled && !value.includes(':') && !found.isPlaceholderData ? (found.data ?? []) : []
    if (!sole || another) return false
    onChange(sole)
    onPick?.(sole)
    return true
  }
  return (
    <div>
      <Autocomplete {...rest} label={label} value={known?.name ?? shown} onChange={change} onOptionSubmit={(picked) => { chosen.current = true; onPick?.(picked) }} onBlur={settle} onKeyDown={(e) => { if (e.key === 'Enter' && !e.currentTarget.getAttribute('aria-activedescendant') && settle()) e.preventDefault() }} data={[...new Set(data)].slice(0, offered)} filter={({ options }) => options} renderOption={({ option }) => <Offer of={option.value} />}
        placeholder={placeholder && me.portal ? texts.common.byName(placeholder) : placeholder}
        {...(first ? { 'data-autofocus': true } : {})} {...(error ? { error } : {})} {...(description ? { description } : {})} autoComplete="off" spellCheck={false} {...(known || !value.includes(':') ? {} : { classNames: { input: 'app-mono' } })} />
      {(known || decoded !== value) && <Id of={value} />}
    </div>
  )
}

/** Offer is one object in the list, by its name where it has one. */
function Offer({ of }: { of: string }) {
  const known = useNames([of]).get(of)
  if (!known) return <span className="app-mono">{decodeObjects(of)}</span>
  return <span className="app-named-lines"><span>{known.name}</span><span className="app-offer-about">{known.about && `${known.about} · `}{shortened(of)}</span></span>
}
