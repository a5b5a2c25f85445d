import { count, list, plural } from '../format'
import type { Alike, Total } from '../tally'

const verbs = { KIND_UNSPECIFIED: '', KIND_GAINED: 'gains', KIND_LOST: 'loses', KIND_UNSURE: 'may gain or lose' } as const
const outcomes = { gained: 'added', lost: 'removed', unsure: 'uncertain' } as const
const atLeast = (yes: boolean) => (yes ? 'at least ' : '')

/** subjects counts objects of a type. Only a name with a regular plural serves as the noun. */
const subjects = (n: number, type: string) => plural(n, n === 1 || !/([sxyz\d]|[cs]h)$/.test(type) ? type : `${type} subject`)

function total(t: Total, partial: boolean): string {
  const who = t.everybody ? `every ${t.type}` : atLeast(partial || t.atLeast) + (t.relation ? plural(t.subjects, `${t.type}#${t.relation} userset`) : subjects(t.subjects, t.type))
  const verb = t.everybody || t.subjects === 1 ? verbs[t.kind] : verbs[t.kind].replace(/s$/, '')
  const what = t.permissions.length === 1 ? t.permissions[0] : plural(t.permissions.length, 'permission')
  return `${who} ${verb} ${what} on ${atLeast(partial)}${plural(t.resources, 'resource')}`
}

function counts(g: Alike, partial: boolean): string {
  const kinds = (['gained', 'lost', 'unsure'] as const).filter((kind) => g[kind] > 0).map((kind) => `${plural(g[kind], 'grant')} ${outcomes[kind]}`)
  return `${list(kinds)}${g.permissions.length > 1 ? ' per permission,' : ''} on ${plural(g.resources, 'resource')}${partial ? ' so far' : ''}${g.everybody ? '; a wildcard counts once' : ''}`
}

export const comparison = {
  title: 'Who gains or loses access',
  what: 'Access comparison',
  proposed: (revision?: string) => `Preview${revision ? ` at revision ${revision}` : ''}. If you make this change:`,
  progress: (what: string | undefined, examined: number, all: number) =>
    `Comparing${what ? ` ${what}` : ''}${all ? `: ${count(examined)} of ${plural(all, 'resource')}` : examined ? `: ${plural(examined, 'resource')}` : '…'}`,
  incomplete: 'The comparison is incomplete',
  incompleteHint: 'Access may change in ways that are not listed.',
  again: 'Compare again',
  total,
  counts,
  changed: (n: number, partial: boolean) => `access changes for ${atLeast(partial)}${plural(n, 'permission')}`,
  also: (what: string) => `Also, ${what}`,
  subjects: { KIND_UNSPECIFIED: '', KIND_GAINED: 'Gaining', KIND_LOST: 'Losing', KIND_UNSURE: 'Uncertain' },
  andMore: (n: number) => `and ${count(n)} more`,
  fewer: '(show fewer)',
  moreTypes: (n: number) => plural(n, 'more subject type'),
  moreGroups: (permissions: number, groups: number) => `${plural(permissions, 'more permission')} in ${plural(groups, 'group')}`,
  moreRelated: (n: number) => plural(n, 'more store or model', 'more stores or models'),
  related: (r: { storeId?: string; storeName?: string; modelId?: string }) => `${r.modelId ? `earlier model ${r.modelId} of ` : ''}store ${r.storeName || r.storeId}`,
  within: (what: string) => `In ${what}:`,
  verdict: {
    label: 'What was compared',
    none: 'No difference in what was compared.',
    compared: (complete: boolean, what: string, where: string, when: string) => `${complete ? 'Compared' : 'Partly compared'} ${what} of ${where}, ${when}.`,
    names: (permissions: number, relations: number, usersets: boolean) =>
      list([(permissions > 0 || relations === 0) && plural(permissions, 'permission'), relations > 0 && plural(relations, 'relation')].filter((part) => part !== false)) + (usersets ? ' (with usersets)' : ''),
    permissions: 'the permissions',
    schema: 'the schema',
    store: (models: string[]) => `this store${models.length === 0 ? '' : ` under model${models.length > 1 ? 's' : ''} ${list(models)}`}`,
    at: (revision: string) => `at revision ${revision}`,
    between: (from: string, to: string) => `from revision ${from} to ${to}`,
    expirations: (before: string, after: string) => `Expirations as of ${list([...new Set([before, after])])}.`,
    restricted: (to: string[]) => `Restricted to ${list(to)}.`,
    resource: (of: string) => `the resource ${of}`,
    subject: (of: string) => `the subject ${of}`,
    context: 'the given caveat values',
    scoped: 'Types outside the scope of your key were not compared.',
    later: 'The change sets or removes an expiration; access at later times was not compared.',
    noUsersets: 'Usersets were not compared.',
    noProof: 'The schemas may still differ on other data.',
    alsoCompared: 'Also compared:',
    repeats: 'same differences',
    unfinished: 'Not fully compared:',
    stopped: 'stopped',
    unlisted: (n: number) => `Not compared: ${plural(n, 'more store or model', 'more stores or models')}.`,
    added: 'New, and not compared:',
    omitted: 'Compared only through the permissions that use them:',
    include: 'Include these relations',
  },
  every: (type: string, except: string[]) => `Every ${type}${except.length === 0 ? '' : ` except ${list(except.length > 5 ? [...except.slice(0, 5), `${count(except.length - 5)} more`] : except)}`}`,
  examples: 'Examples',
  why: (subject: string, resource: string) => `Explain for ${subject} on ${resource}`,
  more: (n: number) => plural(n, 'more example'),
  verbs,
  line: (subject: string, verb: string, permission: string, resource: string) => `${subject} ${verb} ${permission} on ${resource}`,
  wasConditional: 'It was conditional.',
  isConditional: 'It becomes conditional.',
  before: 'Before',
  after: 'After',
  explaining: 'Explanation',
  absent: 'There is no explanation: the permission or subject type does not exist in this state, or the check failed.',
  gone: 'This difference no longer exists. Run the comparison again.',
  renames: {
    label: 'Rename with relationships',
    add: 'Add rename',
    remove: (rename: string) => `Remove the rename ${rename}`,
    malformed: (text: string) => `“${text}” is not a rename, such as document#viewer=reader`,
    suggest: (rename: string) => `Rename ${rename.replace('=', ' to ')}`,
    moves: (rename: string, n: string) => `Renaming ${rename.replace('=', ' to ')} rewrites ${plural(n, 'relationship')}. Applications that write the old name will get an error.`,
    refused: 'The rename would be rejected',
  },
} as const
