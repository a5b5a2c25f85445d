import { useSyncExternalStore } from 'react'
import { Button, Code, Group, Text } from '@mantine/core'
import type { EffectJson, WrittenJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { texts } from '../../lib/texts'
import { announce, saved } from '../Announcer'
import { CopyButton } from '../CopyButton'
import { EffectList, isLoss } from './Effects'

type Given = { id: number; title: string; link?: string; effects?: EffectJson[] }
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

/** handOver shows the link that somebody is to be sent who got no mail; with a mail server there is none. */
export function handOver(link: string | undefined, whom: string): void {
  if (!link) return
  set([{ id: ++last, link, title: t.title(whom) }, ...given])
  announce(t.title(whom))
}

/** needsAttention is false for a result that only confirms a loss. The next result replaces it, so that routine removals do not cover the page. */
const needsAttention = (g: Given): boolean => !g.effects?.every((e) => isLoss(e) && !e.restorable)

/** savedWith confirms a change. What the server adds, such as access that is lost or remains, stays on the page until it is closed. */
export function savedWith(text: string, { effects = [] }: WrittenJson): void {
  if (effects.length === 0) {
    saved(text)
    return
  }
  const remains = effects.some((e) => e.kind === 'role_kept') && !effects.some(isLoss)
  const title = remains ? texts.removals.remains : effects.every((e) => e.kind === 'unchanged') ? texts.removals.unchanged : text
  const lines = effects.map((e) => e.sentence ?? '')
  set([{ id: ++last, title, effects }, ...given.filter(needsAttention)])
  announce([title, ...lines].join(' '))
}

/** HandOver is where such links and results stay until each is closed: a one-time link is shown once. */
export function HandOver() {
  const all = useSyncExternalStore(subscribe, () => given)
  if (all.length === 0) return null
  return (
    <section className="app-hand-over" aria-label={all.some((g) => g.link) ? t.label : texts.removals.result}>
      {all.map((g) => (
        <div key={g.id} className="app-hand-over-one">
          <Text size="sm" fw={600}>{g.title}</Text>
          {g.effects && <EffectList effects={g.effects} />}
          {g.link && <Text size="xs">{t.about}</Text>}
          {g.link && <Code block style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>{g.link}</Code>}
          <Group justify="flex-end" gap="xs" mt={6}>
            {g.link && <CopyButton value={g.link}>{texts.portal.share.copy}</CopyButton>}
            <Button size="compact-sm" variant="default" onClick={() => set(given.filter((o) => o.id !== g.id))}>{texts.common.close}</Button>
          </Group>
        </div>
      ))}
    </section>
  )
}
