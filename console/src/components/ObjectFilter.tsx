import { isObject } from '../lib/relationship'
import { texts } from '../lib/texts'
import { useFollowing } from '../lib/useFollowing'
import { ObjectInput } from './ObjectInput'

/** ObjectFilter narrows a page to one object. It counts when it is picked from the list, entered as TYPE:ID, or cleared. */
export function ObjectFilter({ label, value, onChange }: { label: string; value: string; onChange: (object: string) => void }) {
  const [text, setText] = useFollowing(value, value)
  const [wrong, setWrong] = useFollowing(value, value !== '' && !isObject(value))
  const type = (typed: string) => {
    setText(typed)
    setWrong(false)
    if (typed === '') onChange('')
  }
  const enter = () => (text === '' || isObject(text.trim()) ? onChange(text.trim()) : setWrong(true))
  return (
    <form onSubmit={(e) => { e.preventDefault(); enter() }}>
      <ObjectInput kind="resource" label={label} placeholder="type:id" value={text} onChange={type} onPick={(o) => { if (isObject(o)) onChange(o) }} error={wrong ? texts.relationships.pickObject : ''} />
    </form>
  )
}
