import type { EffectJson } from '../../api/gen/pemba/portal/v1/common_pb'
import { texts } from '../../lib/texts'

const t = texts.removals
const sentencesInTitle = 2

/** parseKept splits the sentence of a role_kept effect, which alone names its users. */
export function parseKept(e: EffectJson): { names: string; verb: string; access: string } {
  const [, names = '', verb = '', access = ''] = /^(.*?) (keeps?|would, if reactivated, regain) (.*)$/.exec(e.sentence ?? '') ?? []
  return { names, verb, access }
}

/** remainingTitle confirms a change after which access remains. */
export function remainingTitle(effects: readonly EffectJson[]): string {
  const text = remainingText(effects)
  return text === t.someRemains ? t.remains : `${t.saved} ${text}`
}

/** remainingText says whose access remains after a change. Access to published diagrams matters least, so it comes last. */
export function remainingText(effects: readonly EffectJson[]): string {
  const kept = effects.filter((e) => e.kind === 'role_kept').map(parseKept)
  const named = kept.filter((k) => k.names)
  if (named.length === 0) return t.someRemains
  const wider = named.filter((k) => !k.access.startsWith('access to the published diagrams '))
  const published = named.filter((k) => !wider.some((w) => w.names === k.names))
  const sentences = [
    ...new Set([...wider.map((k) => t.keeps(k.names, k.verb)), ...published.map((k) => t.keepsPublished(k.names, k.verb))]),
  ]
  const incomplete = sentences.length > sentencesInTitle || named.length < kept.length
  return [...sentences.slice(0, sentencesInTitle), ...(incomplete ? [t.moreRemains] : [])].join(' ')
}
