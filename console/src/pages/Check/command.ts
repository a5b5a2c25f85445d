import type { Question } from '../../api/explain'
import { parseRelationshipLines, relationshipText } from '../../lib/relationship'

const quote = (text: string): string => (/^[\w:#@/.,=+*-]+$/.test(text) ? text : "'" + text.replaceAll("'", "'\\''") + "'")

/** command is the question as one asks it on the command line. */
export function command(q: Question): string {
  const contextual = parseRelationshipLines(q.contextual ?? '').flatMap((r) => ['--contextual', relationshipText(r)])
  return ['pemba', 'check', q.resource, q.permission, q.subject, '--explain', ...(q.context ? ['--caveat-context', q.context] : []), ...contextual, ...(q.at ? ['--at', q.at] : [])]
    .map(quote).join(' ')
}
