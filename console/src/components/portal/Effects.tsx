import { List, Text } from '@mantine/core'
import type { EffectJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { texts } from '../../lib/texts'
import { ScrollBox } from '../ScrollBox'

const few = 4

/** isLoss tells whether an effect takes something away. The server sends one line for each kind of loss. */
export const isLoss = (e: EffectJson): boolean => e.kind === 'access_lost' || e.kind === 'role_lost'

/** Effects says what an action would do, or did. A form without a place for that says here that it is refused. */
export function Effects({ effects, refused = false }: { effects: readonly EffectJson[] | undefined; refused?: boolean }) {
  const t = texts.portal
  if (!effects?.length) return <Text size="sm">{t.noEffects}</Text>
  return (
    <>
      <Text size="sm" fw={600}>{t.effects}</Text>
      <EffectList effects={effects} />
      {refused && <Text size="sm" mt="xs" role="status">{t.blocked}</Text>}
    </>
  )
}

/** EffectList begins with refusals, and never folds a loss. The rest of many is folded, under a title that says whether access remains. */
export function EffectList({ effects }: { effects: readonly EffectJson[] }) {
  const t = texts.portal
  const all = effects.toSorted((a, b) => Number(!!b.blocks) - Number(!!a.blocks))
  const folds = (e: EffectJson, i: number) => i >= few && all.length > few + 1 && !isLoss(e) && !e.restorable
  const rest = all.filter(folds)
  return (
    <>
      <Lines of={all.filter((e, i) => !folds(e, i))} />
      {rest.length > 0 && (
        <details>
          <summary>{t.moreEffects(rest.length)}{rest.some((e) => e.kind === 'role_kept') && texts.removals.foldedKept}</summary>
          <ScrollBox label={t.effects} low><Lines of={rest} /></ScrollBox>
        </details>
      )}
    </>
  )
}

const Lines = ({ of }: { of: readonly EffectJson[] }) => (
  <List size="sm" mt={4} spacing={4} className="app-wrap">
    {of.map((e, i) => <List.Item key={i} {...(e.blocks || e.kind === 'access_lost' ? { fw: 600 } : {})}>{e.blocks && `${texts.portal.blocks}: `}{e.sentence}</List.Item>)}
  </List>
)

/** blockedBy gives Confirm the reason why a previewed action cannot run yet, if there is one. */
export function blockedBy({ data, isPending }: { data: { allowed?: boolean } | undefined; isPending: boolean }): { blocked?: string } {
  if (data?.allowed) return {}
  return { blocked: isPending ? texts.common.loading : data ? texts.portal.blocked : texts.portal.noPreview }
}
