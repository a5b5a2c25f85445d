import { Code, Text } from '@mantine/core'
import { withoutOptions } from '../api/messages'
import { sentence } from '../lib/sentence'
import { texts } from '../lib/texts'
import { Coded } from './Coded'

/** Details folds the server's own words away. */
export const Details = ({ children }: { children: string }) => (
  <details>
    <summary>{texts.common.details}</summary>
    <Code block style={{ whiteSpace: 'pre-wrap' }}>
      {children}
    </Code>
  </details>
)

/** Reworded shows a text of the server without flags and headers. If it had any, Details has all of it. */
export function Reworded({ children: raw }: { children: string }) {
  const text = withoutOptions(raw)
  return (
    <div>
      <Text size="sm" className="app-wrap">
        <Coded>{text}</Coded>
      </Text>
      {text !== sentence(raw) && <Details>{raw}</Details>}
    </div>
  )
}
