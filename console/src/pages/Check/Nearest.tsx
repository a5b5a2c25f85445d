import { useState } from 'react'
import { Group, List, Paper, Text, Title } from '@mantine/core'
import { write } from '../../api/relationships'
import { useWrite } from '../../api/writes'
import { useMe, atLeast, type Me } from '../../api/me'
import { useNames } from '../../api/portal/names'
import type { RelationshipUpdateJson } from '../../api/gen/authzed/api/v1/core_pb'
import type { RemedyJson } from '../../api/gen/pemba/v1/explain_service_pb'
import { saved } from '../../components/Announcer'
import { ChangeForm } from '../../components/ChangeForm'
import { Dialog } from '../../components/Dialog'
import { ShortId } from '../../components/ShortId'
import { WriteButton } from '../../components/WriteButton'
import { relationshipText } from '../../lib/relationship'
import { texts } from '../../lib/texts'
import { grantOf } from './grants'
import { InPortal } from './InPortal'
import { Mend } from './Mend'

const t = texts.explanation

function say(u: RelationshipUpdateJson): string {
  const text = u.relationship ? relationshipText(u.relationship) : ''
  return u.operation === 'OPERATION_DELETE' ? t.removes(text) : t.adds(text)
}

/** reservedBy is the change of a remedy that the portal alone makes. */
const reservedBy = (me: Me, r: RemedyJson) => r.changes?.find((c) => me.reserved.includes(c.relationship?.resource?.objectType ?? ''))

/** placeOf is the object on which a remedy gives a role; empty: it gives none. */
function placeOf(r: RemedyJson): string {
  const grant = grantOf(r)
  return grant ? `${grant.type}:${grant.id}` : ''
}

/** Nearest offers the changes that would have turned a refusal. */
export function Nearest({ remedies: all, past, subject }: { remedies: RemedyJson[]; past: boolean; subject: string }) {
  const [chosen, setChosen] = useState<RemedyJson>()
  const me = useMe()
  const mayWrite = atLeast(me.workbench, 'write') && !past
  // Only what belongs to one's own company has a name here, and only there can one give roles.
  const ours = useNames(me.company && !past ? all.map(placeOf) : [])
  const grants = all.flatMap((r) => (ours.has(placeOf(r)) ? grantOf(r) ?? [] : []))
  const remedies = grants.length > 0 ? all.filter((r) => !ours.has(placeOf(r)) && !reservedBy(me, r)) : all
  if (remedies.length === 0) return grants.length > 0 ? <Mend grants={grants} subject={subject} /> : null
  return (
    <>
    {grants.length > 0 && <Mend grants={grants} subject={subject} />}
    <Paper withBorder p="md" component="section" aria-labelledby="nearest">
      <Title order={2} size="h5" id="nearest">{t.nearest}</Title>
      <Text size="sm" c="dimmed" mb="xs">{t.nearestHint}</Text>
      <List listStyleType="none" data-nearest>
        {remedies.map((r, i) => {
          const changes = (r.changes ?? []).map(say)
          const reserved = reservedBy(me, r)
          return (
            <List.Item key={i} className="app-line" classNames={{ itemWrapper: 'app-wide', itemLabel: 'app-wide' }}>
              <Group justify="space-between" wrap="nowrap">
                <span className="app-grow">{changes.map((c, k) => <span key={c} className="app-mono app-wide">{k > 0 && t.andChange}<ShortId of={c} /></span>)}</span>
                {mayWrite && reserved && <InPortal resource={reserved.relationship?.resource} />}
                {mayWrite && !reserved && <WriteButton className="app-no-shrink" size="compact-sm" variant="default" onClick={() => setChosen(r)} aria-label={`${t.apply}: ${changes.join(', ')}`}>{t.apply}</WriteButton>}
              </Group>
            </List.Item>
          )
        })}
      </List>
      {chosen && <Apply updates={chosen.changes ?? []} onClose={() => setChosen(undefined)} />}
    </Paper>
    </>
  )
}

/** Apply writes a remedy as it is: its create fails, where a touch would remove the caveat that somebody has written since. */
function Apply({ updates, onClose }: { updates: RelationshipUpdateJson[]; onClose: () => void }) {
  const change = useWrite({
    proposal: { write: { updates } },
    run: (_, { headers }) => write({ updates }, { headers }),
    report: () => t.applied,
  }, (outcome) => saved(outcome.text))
  return (
    <Dialog opened onClose={onClose} title={t.applyTitle} size="lg">
      <ChangeForm change={change} action={t.apply} onClose={onClose}>
        <div>{updates.map((c) => <Text key={say(c)} className="app-mono" size="sm"><ShortId of={say(c)} /></Text>)}</div>
        <Text size="sm">{t.applyEffect}</Text>
      </ChangeForm>
    </Dialog>
  )
}
