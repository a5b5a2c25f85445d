import { useState } from 'react'
import { Select, Text } from '@mantine/core'
import { post } from '../../api/client'
import type { CompanyJson } from '../../api/gen/pemba/portal/v1/operator_pb'
import { path, useChange } from '../../api/portal/lists'
import { serviceName } from '../../api/portal/words'
import { saved } from '../../components/Announcer'
import { DialogForm } from '../../components/DialogForm'
import { Failure } from '../../components/Failure'
import { plural } from '../../lib/format'
import { texts } from '../../lib/texts'

export const transitions = ['end', 'resume'] as const
export type Transition = (typeof transitions)[number]

/** eligible returns the subscriptions that can be ended, or those that can be resumed. */
export const eligible = ({ subscriptions = [] }: CompanyJson, transition: Transition) =>
  subscriptions.filter((s) => (transition === 'end' ? !s.endedAt : s.endedAt))

export function EndOrResume({ company, transition, onClose }: { company: CompanyJson; transition: Transition; onClose: () => void }) {
  const t = texts.companies[transition]
  const offered = eligible(company, transition)
  // With several services, a default could end the wrong one.
  const [chosen, setChosen] = useState(offered.length === 1 ? offered[0] : undefined)
  const change = useChange(async () => {
    await post(path('operator', 'subscriptions', chosen?.id ?? '', transition), {})
    saved(t.done(company.name ?? '', serviceName(chosen?.service)))
  })
  return (
    <DialogForm
      onCancel={onClose}
      onSubmit={() => change.mutate(undefined, { onSuccess: onClose })}
      action={t.action}
      danger={transition === 'end'}
      dirty={false}
      ready={!!chosen}
      busy={change.isPending}
    >
      <Select
        label={texts.company.service}
        placeholder={texts.companies.chooseService}
        allowDeselect={false}
        data={offered.map((s) => ({ value: s.id ?? '', label: serviceName(s.service) }))}
        value={chosen?.id ?? null}
        onChange={(id) => setChosen(offered.find((s) => s.id === id))}
      />
      <Text size="sm" aria-live="polite">
        {chosen && t.effect(serviceName(chosen.service), plural(chosen.licencesUsed ?? 0, 'user'))}
      </Text>
      {change.isError && <Failure error={change.error} what={t.action} />}
    </DialogForm>
  )
}
