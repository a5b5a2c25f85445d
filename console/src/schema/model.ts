import { completeAnyWord } from '@codemirror/autocomplete'
import { StreamLanguage } from '@codemirror/language'

const keywords = new Set(['model', 'schema', 'type', 'relations', 'define', 'condition'])
const operators = new Set(['or', 'and', 'but', 'not', 'from', 'with'])

/** modelLanguage highlights OpenFGA's modelling language, and completes the words of the text. */
export const modelLanguage = StreamLanguage.define({
  name: 'openfga',
  languageData: { commentTokens: { line: '#' }, autocomplete: completeAnyWord },
  startState: () => ({ previous: '', inList: false }),
  token: (stream, state) => {
    if (stream.sol()) state.previous = ''
    if (stream.match(stream.sol() ? /^\s*#.*/ : /^\s+#.*/)) return 'lineComment'
    if (stream.eatSpace()) return null
    if (stream.match(/^"(?:[^"\\]|\\.)*"/)) return 'string'
    if (!stream.match(/^[\w./-]+/)) {
      const sign = stream.next()
      if (sign === '[' || sign === ']') state.inList = sign === '['
      return null
    }
    const { previous } = state
    const word = stream.current()
    state.previous = word
    if (previous === '' && keywords.has(word)) return 'keyword'
    if (previous === 'define') return 'propertyName'
    if (operators.has(word)) return 'operator'
    return previous === 'type' || state.inList ? 'typeName' : null
  },
})
