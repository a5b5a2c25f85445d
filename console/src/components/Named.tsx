import { UnstyledButton } from '@mantine/core'
import { useClipboard } from '@mantine/hooks'
import { useNames } from '../api/portal/names'
import { shortened } from '../lib/relationship'
import { texts } from '../lib/texts'
import { announce } from './Announcer'
import { Initials } from './Initials'
import { useDecoder } from './useDecoder'

const t = texts.common

/**
 * Named shows an object, or a set such as "group:g1#member", by its name, with the id
 * beneath, which a click copies. What has no name is shown as it is written. An encoded id
 * is shown as its text, also with the id beneath, because different texts can look alike.
 */
export function Named({ of }: { of: string }) {
  const [object = '', relation] = of.split('#')
  const known = useNames([object]).get(object)
  const text = useDecoder()(of)
  if (!known && text !== of) {
    return (
      <span className="app-named-lines">
        <span className="app-named-name app-mono" title={text}>{text}</span>
        <Id of={of} />
      </span>
    )
  }
  if (!known) return <span className="app-mono">{of}</span>
  return (
    <span className="app-named">
      {object.startsWith('user:') && <Initials name={known.name} />}
      <span className="app-named-lines">
        <span className="app-named-name">{known.name}{relation && <span className="app-step-kind"> #{relation}</span>}</span>
        <Id of={of} />
      </span>
    </span>
  )
}

/** useCopy copies an id, and says so. */
export function useCopy(id: string) {
  const clipboard = useClipboard()
  const copy = () => {
    clipboard.copy(id)
    announce(t.copied)
  }
  return { copy, copied: clipboard.copied }
}

/** Id is an id as it is written, small, for those who need it elsewhere. */
export function Id({ of }: { of: string }) {
  const { copy, copied } = useCopy(of)
  return <UnstyledButton className="app-id" onClick={copy} title={of}><span className="app-hidden">{t.copy} </span>{copied ? t.copied : shortened(of)}</UnstyledButton>
}
