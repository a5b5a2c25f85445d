// What there is, and by an x who sees it: the columns are the roles above, in their order. Whatever else somebody sees is a fault, too.
export const seen = `
xxxxxxxx  rail: Home
x.......  rail: Users
xx......  rail: Groups
x.......  rail: Administrators
x.......  rail: Sign-in settings
x.......  rail: Audit log
xxxxxxx.  rail: Modeler
x.......  rail: Automation
x.......  rail: Studio Collaboration
x.......  rail: Artificial Intelligence
x.......  rail: Business Insights
x.......  rail: Schema
x.......  rail: Relationships
x.......  rail: Check
x.......  rail: Lookup subjects
x.......  rail: Lookup resources
x.......  rail: Access review
x.......  rail: Sandbox
x.......  rail: Changes
x.......  rail: Watch
x.......  rail: Stores
x.......  rail: Cluster
x.......  rail: Companies
x.......  rail: Backups
x.......  rail: Runtime
xxxxxxx.  home: card Modeler
xxxxxxx.  home: card Open in Modeler Services
x.......  home: card Automation
x.......  home: card Studio Collaboration
x.......  home: card Artificial Intelligence
x.......  home: card Business Insights
x.......  people: button Roles
x.......  people: button Export
x.......  people: button Import CSV
x.......  people: button Add
x.......  people: button Invite
x.......  people: entry Open
x.......  people: entry Edit
x.......  people: entry Resend invitation
x.......  people: entry Deactivate
.xxxxxxx  people: not allowed
x.......  administrators: button Include administrator
x.......  administrators: entry Open
x.......  administrators: entry Remove as administrator
.xxxxxxx  administrators: not allowed
xx......  groups: button Create group
x.......  groups: entry Open
x.......  groups: entry Edit
x.......  groups: entry Delete
..xxxxxx  groups: not allowed
.xxxxxxx  roles: not allowed
x.......  audit: button Verify
x.......  audit: button Export CSV
x.......  audit: button Export NDJSON
x.......  audit: button More filters
.xxxxxxx  audit: not allowed
x.......  settings: tab Policies
x.......  settings: tab Identity providers
x.......  settings: tab Domains
x.......  settings: tab Clients
x.......  settings: tab Directory
x.......  settings: tab Mail
x.......  settings: button Save
.xxxxxxx  settings: not allowed
xxx.....  service: tab Users
xxxxxxx.  service: tab Models
xx......  service: tab Groups
xx......  service: tab Settings
xxxxxxx.  service: button Create model
xx.xx...  service: entry Edit information
xx.x....  service: entry Share
xxxxxx..  service: entry Open in Modeler Services
xx.x....  service: entry Delete
.......x  service: not allowed
x.......  users: button Create user
xx......  users: button Include users
xx......  users: entry Change role
xx......  users: entry Remove
xx......  its groups: button Create group
xxxxxx..  model: tab Overview
xxxxxx..  model: tab Access
xxxxxx..  model: tab Diagrams
xx.x....  model: tab Activity
xx.xx...  model: button Edit information
xx.x....  model: button Delete
xx.x....  model: button Share
.......x  model: not allowed
xx.x....  diagrams: button Permissions
xx.xx...  diagrams: button Create diagram
xxxxxx..  diagrams: entry Open
xxxxxx..  diagrams: entry Download
xx.xx...  diagrams: entry Unpublish
xx.xx...  diagrams: entry Set audience
xxxxxx..  diagrams: entry Comments
xx.x....  diagrams: entry Permissions
xx.xx...  diagrams: entry Delete
x.......  schema: tab Problems
x.......  schema: tab Diff
x.......  schema: tab Assertions
x.......  schema: tab History
x.......  schema: button Review changes
x.......  schema: button Write
x.......  schema: button Back
x.......  schema: button Forward
x.......  schema: button Format
.xxxxxxx  schema: not allowed
x.......  check: button Check
x.......  check: button Context and point in time
.xxxxxxx  check: not allowed
x.......  cluster: button Drain this node
x.......  cluster: button Table
.xxxxxxx  cluster: not allowed
`
