/** withoutNull replaces a null, in place of the list or of all assertions, with something that takes items. */
function withoutNull(assertions: string, section: string): string {
  if (/^\s*(null|~|\{\s*\})\s*$/i.test(assertions)) return ''
  const inBraces = assertions.trimStart().startsWith('{')
  const nullList = new RegExp(`^([^#\\n]*?["']?${section}["']?\\s*:) *(null|Null|NULL|~)(?![^\\s,}])`, 'm')
  return assertions.replace(nullList, inBraces ? '$1 []' : '$1')
}

/** addExpectation returns the YAML of the assertions with one more item, such as "- a#b@c", in a list. */
export function addExpectation(yaml: string, section: string, item: string): string {
  const assertions = withoutNull(yaml, section)
  const flow = new RegExp(`^[^#\\n]*?["']?${section}["']?\\s*:\\s*\\[`, 'm').exec(assertions)
  if (flow) {
    const end = flow.index + flow[0].length
    const value = item.slice('- '.length)
    const quoted = value.startsWith("'") ? value : `'${value}'`
    const separator = /^\s*\]/.test(assertions.slice(end)) ? '' : ', '
    return assertions.slice(0, end) + quoted + separator + assertions.slice(end)
  }
  const lines = assertions.trim() === '' ? [] : assertions.trimEnd().split('\n')
  const indentOf = (line = '') => /^ */.exec(line)?.[0] ?? ''
  const hasContent = (line: string) => /^\s*[^#\s]/.test(line)
  const key = lines.findIndex((line) => new RegExp(`^ *["']?${section}["']?\\s*:\\s*(#.*)?$`).test(line))
  if (key < 0) {
    const indent = indentOf(lines.find(hasContent))
    return [...lines, `${indent}${section}:`, `${indent}  ${item}`, ''].join('\n')
  }
  const next = lines.slice(key + 1).find(hasContent)
  const indent = next?.trimStart().startsWith('-') ? indentOf(next) : indentOf(lines[key]) + '  '
  lines.splice(key + 1, 0, indent + item)
  return [...lines, ''].join('\n')
}

/** addRelationships returns the text of the relationships with more lines at its end. */
export function addRelationships(relationships: string, lines: string[]): string {
  if (lines.length === 0) return relationships
  const separator = relationships === '' || relationships.endsWith('\n') ? '' : '\n'
  return `${relationships}${separator}${lines.join('\n')}\n`
}
