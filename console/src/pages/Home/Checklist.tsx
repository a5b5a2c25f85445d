import { Paper, Text, Title } from '@mantine/core'
import type { ListUsersResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { may, useMe } from '../../api/me'
import { path, usePaged } from '../../api/portal/lists'
import { useSubscriptions } from '../../api/portal/subscriptions'
import { Icon } from '../../components/Icon'
import { ButtonLink } from '../../components/links'
import { texts } from '../../lib/texts'

const t = texts.portal.home

/** Checklist guides an administrator whose company is still empty, and ticks what is done: it goes when all is. */
export function Checklist() {
  const me = useMe()
  const all = useSubscriptions()
  const creates = may(me, 'create_user')
  const people = usePaged(path('users'), { 'paging.size': 2 }, (a: ListUsersResponseJson) => a.users, creates)
  const subscriptions = all.data?.subscriptions ?? []
  const first = subscriptions[0]
  if (!creates || !all.data || !people.isSuccess || subscriptions.some((s) => Number(s.workspaces ?? 0) > 0 && Number(s.users ?? 0) > 1)) return null
  if (all.data.ended?.length) return null // not a new company
  const look = { size: 'xs', variant: 'default' } as const
  const to = { params: { sid: first?.id ?? '' } }
  const steps = [
    { text: t.first.account, done: true, button: undefined },
    { text: t.first.people, done: people.rows.length > 1, button: <ButtonLink {...look} to="/people">{t.first.addPeople}</ButtonLink> },
    ...(first ? [
      { text: t.first.include, done: subscriptions.some((s) => Number(s.users ?? 0) > 1), button: <ButtonLink {...look} to="/services/$sid" {...to} search={{ tab: 'users' }}>{t.first.includeThem}</ButtonLink> },
      { text: t.first.workspace, done: subscriptions.some((s) => Number(s.workspaces ?? 0) > 0), button: <ButtonLink {...look} to="/services/$sid" {...to} search={{ tab: 'workspaces' }}>{t.first.create}</ButtonLink> },
    ] : []),
  ]
  return (
    <section aria-labelledby="home-steps">
      <Title order={2} size="h4" mb="sm" id="home-steps">{t.steps}</Title>
      <Paper withBorder component="ol" className="app-rows">
        {steps.map((s) => (
          <li key={s.text}>
            <span className="app-tick" data-done={s.done || undefined}>{s.done && <><Icon name="check" size={14} /><span className="app-hidden">{t.done}</span></>}</span>
            <Text size="sm" flex={1} {...(s.done ? { c: 'dimmed' } : {})}>{s.text}</Text>
            {!s.done && s.button}
          </li>
        ))}
      </Paper>
    </section>
  )
}
