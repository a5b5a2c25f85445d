import { SegmentedControl } from '@mantine/core'
import { texts } from '../lib/texts'

/** Views switches between ways to show the same facts. */
export function Views<V extends string>({ of, labels, value, onChange }: { of: readonly V[]; labels: Record<V, string>; value: V; onChange: (view: V) => void }) {
  return <SegmentedControl aria-label={texts.pictures.view} value={value} onChange={(v) => onChange(of.find((o) => o === v) ?? value)} data={of.map((v) => ({ value: v, label: labels[v] }))} />
}
