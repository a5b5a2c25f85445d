import { Alert, Text } from '@mantine/core'
import { isWildcard, useComparison } from '../../api/comparison'
import { mayLift, type Planned } from '../../api/plans'
import { objectText } from '../../lib/relationship'
import { sentence } from '../../lib/sentence'
import { totalsOf } from '../../lib/tally'
import { texts } from '../../lib/texts'
import { Subjects } from './Differences'

const t = texts.plan.gains
const few = 3 // subject types

/** Gainer is a subject who gains access to a resource. */
export type Gainer = { subject: string; resource: string }

/** useGains shares its run with a Comparison of the same plan. gains is undefined while it is unknown whether there are any. */
export function useGains(planned: Planned | undefined) {
  const { run, running, complete } = useComparison(planned?.compared)
  const compared = run ? [run.main, ...run.related] : [] // a store has one comparison for each model
  const gainsOfEach = compared.map((c) => totalsOf(c).primary.filter((total) => total.kind !== 'KIND_LOST'))
  const examples = compared.flatMap((c) => Object.values(c.examples).flat())
  const d = examples.find((e) => e.kind === 'KIND_GAINED' && !e.subjectRelation && !isWildcard(e))
  const gainer = d && { subject: objectText(d.subject), resource: objectText(d.resource) }
  return { gains: gainsOfEach.find((found) => found.length > 0) ?? (complete ? [] : undefined), gainer, running, complete }
}

type Props = { of: Planned; stage: 'planned' | 'written' | 'interrupted' }

/** Gains warns if a plan gives somebody access by lifting a ban. */
export function Gains({ of, stage }: Props) {
  const lifts = !!of.compared && mayLift(of.plan)
  const { gains = [], running, complete } = useGains(lifts ? of : undefined)
  if (!lifts || (gains.length === 0 && complete)) return null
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
