// Arranges the server's preview of a change of access by member. Effects name users only in their
// sentences, so an effect that cannot be assigned with certainty is shown whole, as a note.
import type { EffectJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { WorkspaceJson } from '../../api/gen/pemba/portal/v1/workspaces_pb'
import { memberName } from '../../api/portal/words'
import { parseKept } from '../../components/portal/remaining'
import { texts } from '../../lib/texts'
import type { RoleChange } from './access'

/** PreviewLine is one member's change. size counts a group's members, in words. */
export type PreviewLine = RoleChange & { size: string | undefined; beneath: string[] }

/** arrange returns one line for each change, and the effects that belong to none of them. */
export function arrange(workspace: WorkspaceJson, changes: readonly RoleChange[], effects: readonly EffectJson[]) {
  const repeated = effects.filter(repeatsRequest)
  const lines = changes.map((c): PreviewLine => ({ ...c, size: groupSize(c, repeated), beneath: [] }))
  const notes: EffectJson[] = []
  for (const e of effects) {
    if (e.blocks || !(repeated.includes(e) || assign(e, lines, workspace))) notes.push(e)
  }
  return { lines, notes }
}

const repeatsRequest = (e: EffectJson): boolean =>
  (e.kind === 'role_given' || e.kind === 'role_lost') && / (becomes?|loses? the direct role of) \w+$/.test(e.sentence ?? '')

function groupSize({ member }: RoleChange, repeated: readonly EffectJson[]): string | undefined {
  if (!member.group) return undefined
  const text = repeated.map((e) => e.sentence).join()
  return text.split(`“${memberName(member)}” (`)[1]?.split(')')[0]
}

/** assign puts an effect beneath the lines that it concerns, and tells whether they now cover it. */
function assign(e: EffectJson, lines: PreviewLine[], workspace: WorkspaceJson): boolean {
  const text = e.sentence ?? ''
  const lowered = lines.filter((l) => l.lowers)
  const groups = lowered.filter((l) => l.member.group)
  const onlyGroup = lowered.length === 1 ? groups : []
  switch (e.kind) {
    case 'access_lost': {
      // A user's line says what they lose, but a group's does not say who is affected.
      const names = (e.users === 1 ? /^(.*?) loses access /.exec(text) : /: ([^:]*)\.$/.exec(text))?.[1]
      return groups.length === 0 || named(lowered, names).length > 0 || put(onlyGroup, shorten(text, workspace))
    }
    case 'role_kept': {
      const { names, verb, access } = parseKept(e)
      const lead = verb.startsWith('keep') ? texts.portal.share.keeps : texts.portal.share.regains
      return put(named(lowered, names), `${lead} ${shorten(access, workspace)}`) || put(onlyGroup, shorten(text, workspace))
    }
    case 'role_through_group': {
      const [, gives = '', names] = /^(.* also gives the role \w+) to (.*)\.$/.exec(text) ?? []
      return put(named(lines, names), `${gives}.`)
    }
    default:
      return false
  }
}

function put(lines: PreviewLine[], text: string): boolean {
  for (const line of lines) line.beneath.push(text)
  return lines.length > 0
}

/** named returns the lines of the users in "A, B and C"; none unless each name fits a line of its own. */
function named(lines: PreviewLine[], names = ''): PreviewLine[] {
  const found = names.split(/, | and /).map((name) => lines.filter((l) => l.member.user && memberName(l.member) === name))
  const users = new Set(found.flat())
  return found.every((f) => f.length === 1) && users.size === found.length ? [...users] : []
}

/** shorten omits the workspace, which the dialog's title names, and the remedy, which the result gives. */
function shorten(text: string, { kind = '', name = '' }: WorkspaceJson): string {
  const here = `the ${kind} “${name}”`
  return text
    .replace(` to ${here}`, '')
    .replace(` of ${here}`, '')
    .replace(/(, like all users of [^.]*)?\. To end this, .*$/, '.')
}
