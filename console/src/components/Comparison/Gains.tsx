import { Alert, Text } from '@mantine/core'
import { useComparison } from '../../api/comparison'
import { comparisonOf, type Planned } from '../../api/plans'
import { sentence } from '../../lib/sentence'
import { totalsOf } from '../../lib/tally'
import { texts } from '../../lib/texts'
import { Subjects } from './Differences'

const t = texts.plan.gains
const few = 3 // subject types

type Props = { of: Planned; stage: 'planned' | 'written' | 'interrupted' }

/** Gains warns if the deletes of a plan give somebody access. It shares its run with a Comparison of the same plan. */
export function Gains(props: Props) {
  return props.of.plan.deletesMayGrant ? <Compared {...props} /> : null
}

function Compared({ of, stage }: Props) {
  const { run, running, complete } = useComparison(comparisonOf(of))
  const compared = run ? [run.main, ...run.related] : [] // a store has one comparison for each model
  const gainsOfEach = compared.map((c) => totalsOf(c).primary.filter((total) => total.kind !== 'KIND_LOST'))
  const gains = gainsOfEach.find((found) => found.length > 0) ?? []
  if (gains.length === 0 && complete) return null
  if (gains.length === 0 && running) {
    return (
      <Text size="sm" role="status" className="app-no-shrink">
        {t.comparing}
      </Text>
    )
  }
  const certain = stage !== 'interrupted' && gains.some((total) => total.kind === 'KIND_GAINED')
  const shown = gains.slice(0, few)
  const words = shown.map((total) => texts.comparison.total(total, !complete))
  if (gains.length > few) words.push(texts.comparison.moreTypes(gains.length - few))
  return (
    <Alert
      color="yellow"
      variant="light"
      className="app-no-shrink app-wrap"
      title={certain ? (stage === 'planned' ? t.planned : t.written) : t.possible}
    >
      {gains.length === 0 && <Text size="sm">{t.incomplete}</Text>}
      {gains.length > 0 && <Text size="sm">{sentence((stage === 'interrupted' ? `${t.interrupted} ` : '') + words.join('; '))}</Text>}
      {shown.map((total, i) => total.ids.length > 0 && <Subjects key={i} label={texts.comparison.subjects[total.kind]} of={total} />)}
    </Alert>
  )
}
