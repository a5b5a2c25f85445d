import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'

/** importGraph maps each source file to those that it imports, including types and lazy imports. */
function importGraph(): Map<string, string[]> {
  const names = readdirSync('src', { recursive: true, encoding: 'utf8' })
  const files = new Set(names.filter((name) => /\.tsx?$/.test(name)).map((name) => join('src', name)))
  const importsOf = (file: string) =>
    [...readFileSync(file, 'utf8').matchAll(/\b(?:from|import)[\s(]*['"](\.[^'"]*)['"]/g)].flatMap(([, path = '']) =>
      ['', '.ts', '.tsx', '/index.ts', '/index.tsx'].map((end) => join(dirname(file), path + end)).find((f) => files.has(f)) ?? [])
  return new Map([...files].map((file) => [file, importsOf(file)]))
}

function cycles(graph: Map<string, string[]>): string[] {
  const found: string[] = []
  const seen = new Set<string>()
  const visit = (file: string, path: string[]) => {
    if (path.includes(file)) found.push([...path.slice(path.indexOf(file)), file].join(' → '))
    if (seen.has(file)) return
    seen.add(file)
    for (const next of graph.get(file) ?? []) visit(next, [...path, file])
  }
  for (const file of graph.keys()) visit(file, [])
  return found
}

test('no module imports itself through others', () => {
  const graph = importGraph()
  expect(cycles(graph)).toEqual([])

  // The routes load the shell, so the reverse import must be reported.
  graph.get(join('src', 'shell', 'nav.ts'))?.push(join('src', 'routes.tsx'))
  expect(cycles(graph)).not.toEqual([])
})
