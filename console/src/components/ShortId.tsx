import { use, createContext } from 'react'
import { abbreviate } from '../lib/abbreviate'
import { texts } from '../lib/texts'
import { useCopy } from './Named'
import { useDecoder } from './useDecoder'

/** IdsTabbable is false inside a widget that has one tab stop, such as a tree. */
export const IdsTabbable = createContext(true)

/** ShortId shows an object, or any text that contains objects, with long ids abbreviated and encoded ids as text. Selecting one copies it whole. */
export function ShortId({ of }: { of: string }) {
  return abbreviate(of, useDecoder()).map(({ text, short }, i) => (short ? <Abbreviated key={i} text={text} short={short} /> : text))
}

function Abbreviated({ text, short }: { text: string; short: string }) {
  const { copy, copied } = useCopy(text)
  return (
    <button
      type="button"
      className="app-short-id"
      title={text}
      aria-label={`${short}, ${texts.common.copy} ${text}`}
      tabIndex={use(IdsTabbable) ? undefined : -1}
      data-copied={copied ? texts.common.copied : undefined}
      onClick={(e) => {
        e.stopPropagation()
        copy()
      }}
    >
      {short}
    </button>
  )
}
