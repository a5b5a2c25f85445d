import { Button, Text } from '@mantine/core'
import type { Compared, Run } from '../../api/comparison'
import { withoutOptions } from '../../api/messages'
import { instant } from '../../lib/format'
import { texts } from '../../lib/texts'
import { Folded } from './Folded'

const t = texts.comparison.verdict
const nameOf = texts.comparison.related
const plain = (text: string) => text

/** extent names the schema or model, the revisions and the restrictions of a comparison. */
function extent({ request, summary = {} }: Compared): string {
  const { coverage: c, beforeRevision = '0', afterRevision = '0' } = summary
  const models = [...new Set([c?.beforeModelId, c?.afterModelId])].filter((id) => !!id) as string[]
  const where = request.storeId ? t.store(models) : t.schema
  const when = request.revision ? t.between(beforeRevision, afterRevision) : t.at(beforeRevision)
  const restrictions = [
    ...(request.permissions ?? []),
    request.resource && t.resource(request.resource),
    request.subject && t.subject(request.subject),
    request.context && t.context,
  ].filter(Boolean) as string[]
  return [
    t.compared(!!summary.complete, c ? t.names(c.permissions ?? 0, c.relations ?? 0, !!c.usersets) : t.permissions, where, when),
    request.revision &&
      !request.storeId &&
      c?.beforeTime &&
      c.afterTime &&
      t.expirations(instant(new Date(c.beforeTime)), instant(new Date(c.afterTime))),
    restrictions.length > 0 && t.restricted(restrictions),
    c?.scoped && t.scoped,
    c?.changedExpirations && t.later,
    c && !c.usersets && t.noUsersets,
  ]
    .filter(Boolean)
    .join(' ')
}

/** Verdict names what was compared, and everything that was left out. */
export function Verdict({ run: { main, related }, same, onAllRelations }: { run: Run; same: boolean; onAllRelations: () => void }) {
  const all = [main, ...related]
  const omitted = [...new Set(all.flatMap((c) => c.summary?.coverage?.omittedRelations ?? []))]
  const added = [...new Set(all.flatMap((c) => c.summary?.newPermissions ?? []))]
  const finished = related.filter((r) => r.summary?.complete).map((r) => nameOf(r.of) + (r.repeats ? ` (${t.repeats})` : ''))
  const unfinished = related
    .filter((r) => !r.summary?.complete)
    .map((r) => `${nameOf(r.of)} (${withoutOptions(r.failure || r.summary?.limit || t.stopped)})`)
  const unlisted = all.reduce((n, c) => n + (c.summary?.coverage?.moreRelated ?? 0), 0)
  return (
    <div role="group" aria-label={t.label} className="app-wrap">
      {same && (
        <Text size="lg" fw={600} lh={1.35} mb={4}>
          {t.none}
        </Text>
      )}
      <Text size="sm">
        {extent(main)} {same && (main.request.schema ?? main.request.model) && t.noProof}
      </Text>
      {finished.length > 0 && (
        <Text size="sm">
          {t.alsoCompared} <Folded names={finished} render={plain} />.
        </Text>
      )}
      {unfinished.length > 0 && (
        <Text size="sm">
          {t.unfinished} <Folded names={unfinished} render={plain} />.
        </Text>
      )}
      {unlisted > 0 && <Text size="sm">{t.unlisted(unlisted)}</Text>}
      {added.length > 0 && (
        <Text size="sm">
          {t.added} <Folded names={added} />.
        </Text>
      )}
      {omitted.length > 0 && (
        <Text size="sm">
          {t.omitted} <Folded names={omitted} />.{' '}
          <Button size="compact-xs" variant="default" onClick={onAllRelations}>
            {t.include}
          </Button>
        </Text>
      )}
    </div>
  )
}
