import { use, useEffect, useSyncExternalStore } from 'react'
import { Button, Code, Group, Text } from '@mantine/core'
import type { EffectJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { texts } from '../../lib/texts'
import { announce, saved } from '../Announcer'
import { CopyButton } from '../CopyButton'
import { revealNotice } from '../NoticeBar'
import { Visits } from '../Page'
import { EffectList, isLoss } from './Effects'
import { remainingText, remainingTitle } from './remaining'

type Given = { id: number; kind: 'oneTimeLink' | 'result' | 'grant'; title: string; note?: string; link?: string; user?: string; effects?: EffectJson[] }
const t = texts.portal.handOver
let given: readonly Given[] = []
let last = 0
const listeners = new Set<() => void>()

function set(next: readonly Given[]): void {
  given = next
  for (const f of listeners) f()
}

function subscribe(f: () => void): () => void {
  listeners.add(f)
  return () => listeners.delete(f)
}

/** handOver shows the one-time link that somebody is to be sent who got no mail; with a mail server there is none. It replaces the user's earlier link. */
export function handOver(link: string | undefined, whom: string, user?: string): void {
  if (!link) return
  withdrawLink(user)
  set([{ id: ++last, kind: 'oneTimeLink', link, user, title: t.title(whom) }, ...given])
  announce(t.title(whom))
}

/** withdrawLink stops offering a user's one-time link, after a change that has invalidated it. */
export function withdrawLink(user: string | undefined): void {
  if (user) set(given.filter((g) => g.user !== user))
}

/** needsAttention is false for a grant, and for a result that only confirms a loss. The next result replaces it, so that routine removals do not fill the page. */
const needsAttention = (g: Given): boolean => g.kind !== 'grant' && !g.effects?.every((e) => isLoss(e) && !e.restorable)

/** savedWith confirms a change. What the server adds, such as access that is lost or remains, stays until it is closed or the user leaves the page. */
export function savedWith(text: string, { effects = [] }: WrittenJson): void {
  if (effects.length === 0) {
    saved(text)
    return
  }
  const remains = effects.some((e) => e.kind === 'role_kept') && !effects.some(isLoss)
  const title = remains ? remainingTitle(effects) : effects.every((e) => e.kind === 'unchanged') ? texts.removals.unchanged : text
  const lines = effects.map((e) => e.sentence ?? '')
  set([{ id: ++last, kind: 'result', title, effects }, ...given.filter(needsAttention)])
  announce([title, ...lines].join(' '))
}

const oneTimeLinks = () => given.filter((g) => g.kind === 'oneTimeLink')

/** granted confirms sharing or an inclusion in one short notice, which replaces earlier results. The preview has shown the effects, so they are folded. */
export function granted(text: string, { effects = [], link = '' }: WrittenJson): void {
  const remains = effects.some((e) => e.kind === 'role_kept')
  const unchanged = effects.length > 0 && effects.every((e) => e.kind === 'unchanged')
  const title = unchanged ? texts.removals.unchanged : text
  const note = remains ? remainingText(effects) : ''
  set([{ id: ++last, kind: 'grant', title, note, link, effects }, ...oneTimeLinks()])
  announce([title, note, ...effects.filter(isWarning).map((e) => e.sentence), link && t.unsent].filter(Boolean).join(' '))
}

/** isWarning tells whether an effect must be seen even by a user who saved before the preview arrived. */
const isWarning = (e: EffectJson): boolean => ['report_missing', 'licences_exceeded', 'role_lost', 'workspace_handed_over'].includes(e.kind ?? '')

/** HandOver shows the portal's notices. Only one-time links outlast the page, because they cannot be shown again. */
export function HandOver() {
  const all = useSyncExternalStore(subscribe, () => given)
  const visits = use(Visits)
  useEffect(() => () => set(oneTimeLinks()), [visits])
  if (all.length === 0) return null
  return (
    // The key reveals each new notice.
    <section key={all[0]?.id} ref={revealNotice} className="app-hand-over" aria-label={all.some((g) => g.link) ? t.label : texts.removals.result}>
      {all.map((g) => <Notice key={g.id} {...g} />)}
    </section>
  )
}

function Notice({ id, kind, title, note, link, effects = [] }: Given) {
  const details = (
    <>
      {effects.length > 0 && <EffectList effects={effects} />}
      {link && <Code block mt={4} style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>{link}</Code>}
    </>
  )
  return (
    <div className="app-hand-over-one" data-kind={kind}>
      <Group justify="space-between" wrap="nowrap" gap="xs">
        <Text size="sm" fw={600} className="app-wrap">{title}</Text>
        <Button size="compact-sm" variant="default" flex="none" onClick={() => set(given.filter((g) => g.id !== id))}>{texts.common.close}</Button>
      </Group>
      {note && <Text size="sm" className="app-wrap">{note}</Text>}
      {link && (
        <Group wrap="nowrap" gap="xs" mt={4}>
          <Text size="xs">{kind === 'grant' ? t.unsent : t.about}</Text>
          <CopyButton value={link} flex="none">{texts.portal.share.copy}</CopyButton>
        </Group>
      )}
      {kind !== 'grant' && details}
      {kind === 'grant' && (link || effects.length > 0) && <details open={effects.some(isWarning)}><summary>{t.details}</summary>{details}</details>}
    </div>
  )
}
