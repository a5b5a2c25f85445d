import { useMemo, useState } from 'react'
import { Text } from '@mantine/core'
import { useNames } from '../../api/portal/names'
import { objectsOf } from '../../lib/spoken'
import type { Step } from '../../lib/steps'
import { blocks, factText, summarize, type Fact } from '../../lib/summary'
import { texts } from '../../lib/texts'
import { ShortId } from '../ShortId'

const t = texts.explanation.summary
const maxFacts = 12

/** Summary lists the steps that decided an answer. partial says that the server left steps out. */
export function Summary({ root, subject, partial }: { root: Step; subject: string; partial: boolean }) {
  const facts = useMemo(() => summarize(root), [root])
  const [all, setAll] = useState(false)
  const denied = root.answer === 'no'
  if (facts.length === 0)
    return root.answer === 'yes' && !partial && <Text size="sm">{texts.explanation.grantedHow}</Text>
  return (
    <>
      {denied && (
        <Text size="sm" mt={6}>
          {t.path}
        </Text>
      )}
      <ol className="app-summary" aria-label={t.label}>
        {facts.map(
          (f, i) =>
            (all || i < maxFacts || blocks(f)) && (
              <li key={f.step.id} value={i + 1} data-blocks={(denied && blocks(f)) || undefined}>
                <Sentence fact={f} subject={subject} />
              </li>
            ),
        )}
      </ol>
      {facts.length > maxFacts && (
        <button type="button" className="app-link-button" aria-expanded={all} onClick={() => setAll(!all)}>
          {all ? t.showFewer : t.showAll(facts.length)}
        </button>
      )}
    </>
  )
}

function Sentence({ fact, subject }: { fact: Fact; subject: string }) {
  const objects = [fact.step, fact.operand, fact.chain?.at(-1)].flatMap((s) => (s ? objectsOf(s) : []))
  return <ShortId of={factText(fact, subject, useNames([subject, ...objects]))} />
}
