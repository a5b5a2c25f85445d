import { useState, type ClipboardEvent, type KeyboardEvent } from 'react'
import { Combobox, Group, Pill, PillsInput, Text, useCombobox } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useQuery } from '@tanstack/react-query'
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { memberKey, memberKind, memberName } from '../../api/portal/words'
import { matchesWords } from '../../lib/fold'
import { texts } from '../../lib/texts'
import { isList, useAddressList } from './useAddressList'

type Props = {
  label: string
  value: MemberJson[]
  onChange: (members: MemberJson[]) => void
  /** search finds who may be picked; it also gets the key of the list it is for. */
  search: (text: string, signal: AbortSignal) => Promise<readonly MemberJson[]>
  /** of names what is searched, so that answers are not mixed up. */
  of: string
  description?: string
  error?: string
  /** first gets the focus when a dialog opens. */
  first?: boolean
  /** note is what has to be known of somebody before picking them. */
  note?: (member: MemberJson) => string
  /** nobody replaces “No results” where the search leaves out people whom the user may look for. */
  nobody?: string
  /** onText is told what is typed, for hints below the field. */
  onText?: (text: string) => void
}

/** MemberPicker finds people and groups while one types; several may be picked. Its list does not open by itself, as it would hide what stands below. */
export function MemberPicker({ label, value, onChange, search, of, description, error, first, note, nobody, onText }: Props) {
  const t = texts.portal
  const [text, setText] = useState('')
  const [asked] = useDebouncedValue(text, 200)
  const box = useCombobox({ onDropdownClose: () => box.resetSelectedOption() })
  const found = useQuery({
    queryKey: ['portal', 'pick', of, asked],
    queryFn: ({ signal }) => search(asked, signal),
    enabled: box.dropdownOpened && !isList(asked),
    placeholderData: (before) => before,
  })
  const taken = new Set(value.map(memberKey))
  // What was found for less text stays until the next answer, as far as it still fits.
  const fits = (m: MemberJson) => matchesWords(`${m.name}\n${m.email}`, text)
  const options = (found.isPlaceholderData || text !== asked ? (found.data ?? []).filter(fits) : (found.data ?? [])).filter((m) => !taken.has(memberKey(m)))
  const type = (next: string) => {
    setText(next)
    onText?.(next)
    box.openDropdown()
    box.updateSelectedOptionIndex()
  }
  const add = (key: string) => {
    const m = options.find((o) => memberKey(o) === key)
    if (m) onChange([...value, m])
    type('')
    box.closeDropdown()
  }
  const addresses = useAddressList(search, value, onChange)
  const addList = (list: string) => {
    setText('')
    onText?.('')
    box.closeDropdown()
    addresses.add(list)
  }
  // The field would drop the line breaks of a pasted column.
  const onPaste = (e: ClipboardEvent) => {
    const pasted = e.clipboardData.getData('text')
    if (!isList(pasted)) return
    e.preventDefault()
    addList(pasted)
  }
  const drop = (m: MemberJson) => onChange(value.filter((v) => memberKey(v) !== memberKey(m)))
  const onKeyDown = (e: KeyboardEvent) => {
    const last = value.at(-1)
    if (e.key === 'Backspace' && text === '' && last) drop(last)
    if (e.key === 'Enter' && isList(text)) {
      e.preventDefault()
      addList(text)
      return
    }
    // What is typed is nobody yet: Enter takes the first who fits, and does not send the form without them.
    if (e.key !== 'Enter' || text === '' || e.ctrlKey || e.metaKey || box.getSelectedOptionIndex() !== -1) return
    e.preventDefault()
    box.openDropdown()
    box.selectFirstOption()
  }
  return (
    <Combobox store={box} onOptionSubmit={add}>
      <Combobox.DropdownTarget>
        <PillsInput label={label} description={addresses.status || description} error={error ?? addresses.problem} onClick={() => box.openDropdown()}>
          <Pill.Group mah={160} style={{ overflowY: 'auto' }}>
            {value.map((m) => <Pill key={memberKey(m)} withRemoveButton onRemove={() => drop(m)} removeButtonProps={{ 'aria-label': `${texts.common.remove} ${memberName(m)}`, 'aria-hidden': false }}>{memberName(m)}</Pill>)}
            <Combobox.EventsTarget>
              <PillsInput.Field aria-label={label} placeholder={value.length ? '' : t.pick} value={text} onBlur={() => box.closeDropdown()}
                onPaste={onPaste} onChange={(e) => type(e.currentTarget.value)} {...(first ? { 'data-autofocus': true } : {})}
                onKeyDown={onKeyDown} />
            </Combobox.EventsTarget>
          </Pill.Group>
        </PillsInput>
      </Combobox.DropdownTarget>
      <Combobox.Dropdown>
        <Combobox.Options mah={260} style={{ overflowY: 'auto' }} aria-label={label}>
          {options.map((m) => (
            <Combobox.Option value={memberKey(m)} key={memberKey(m)}>
              <Group gap={8} wrap="nowrap" justify="space-between">
                <span>{memberName(m)}</span>
                <Text size="xs" c="dimmed" truncate>{[m.email || memberKind(m), note?.(m)].filter(Boolean).join(', ')}</Text>
              </Group>
            </Combobox.Option>
          ))}
        </Combobox.Options>
        {options.length === 0 && <Combobox.Empty>{isList(text) ? texts.removals.paste.enter : found.isFetching ? t.searching : found.error ? found.error.message : (nobody ?? t.nobody)}</Combobox.Empty>}
      </Combobox.Dropdown>
    </Combobox>
  )
}
