import type { StoreFile } from '../../api/modelTools'
import { parseTuples } from './fields'

export const firstModel = 'model\n  schema 1.1\n\ntype user\n'

export const example: StoreFile = {
  name: 'example.fga.yaml',
  tests: 0,
  model: `${firstModel}
type team
  relations
    define member: [user, team#member]

type folder
  relations
    define viewer: [user, team#member]

type document
  relations
    define parent: [folder]
    define editor: [user]
    define viewer: [user, user:*] or editor or viewer from parent
`,
  tuples: parseTuples(`
    user:anne member team:design
    team:design#member viewer folder:projects
    folder:projects parent document:plan
    user:ben editor document:plan
    user:* viewer document:handbook`),
}

/** exampleCheck is allowed through a team and a folder. */
export const exampleCheck = { user: 'user:anne', relation: 'viewer', object: 'document:plan' }
