import { Text } from '@mantine/core'
import { texts } from '../lib/texts'
import { useShown } from './useDecoder'

const t = texts.accessReview
const listed = 10

/** Everyone describes a wildcard with the first of its exceptions. */
export function Everyone({ except }: { except: string[] }) {
  const first = except.slice(0, listed)
  const shown = useShown(first)
  return (
    <Text size="sm" fw={600}>
      {first.length > 0 ? t.except(first.map(shown), except.length - first.length) : t.everyone}
    </Text>
  )
}
