import { expect, test } from 'vitest'
import { storeFile } from './file'

test('a store file has the model as a block', () => {
  expect(storeFile('R&D', 'model\n  schema 1.1\n\ntype user\n', [])).toBe('name: "R&D"\nmodel: |\n  model\n    schema 1.1\n\n  type user\ntuples: []\n')
})

test('characters that YAML would change are escaped', () => {
  const text = storeFile('abc', 'model\n\u0085', [{ user: 'user:a\u2028b', relation: 'no', object: 'page:1', condition: null }])
  expect(text).toContain('model: "model\\n\\u0085"')
  expect(text).toContain('- {"user":"user:a\\u2028b","relation":"no","object":"page:1"}')
})
