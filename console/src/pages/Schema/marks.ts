import type { Diagnostic } from '@codemirror/lint'
import type { ProblemJson } from '../../api/gen/pemba/console/v1/common_pb'

/** markOf converts a problem for the editor. */
export const markOf = ({ range, severity, message = '' }: ProblemJson): Diagnostic =>
  ({ from: range?.from ?? 0, to: Math.max(range?.to ?? 0, range?.from ?? 0), severity: severity === 'SEVERITY_ERROR' ? 'error' : 'warning', message })

/** fixed applies the suggestion of a problem to its text. */
export const fixed = (text: string, { range, suggestion = '' }: ProblemJson): string => text.slice(0, range?.from ?? 0) + suggestion + text.slice(range?.to ?? 0)
