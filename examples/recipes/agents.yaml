# An agent that acts for a user. See docs/build/agents.md.
schema: |-
  use constraint
  use expiration

  definition user {}

  definition task {}

  definition org {}

  definition folder {
    relation org: org
    relation viewer: user
    relation scope: task with expiration
    constraint has_org = at_least_one(org)
    constraint single_org = at_most_one(org)
  }

  definition document {
    relation folder: folder
    relation viewer: user
    permission view = viewer + folder->viewer
    permission in_scope = folder->scope
    constraint has_folder = at_least_one(folder)
    constraint single_folder = at_most_one(folder)
  }
relationships: |-
  folder:support#org@org:acme
  folder:finance#org@org:acme
  folder:legal#org@org:acme
  folder:support#viewer@user:ana
  folder:finance#viewer@user:ana
  document:faq#folder@folder:support
  document:budget#folder@folder:finance
  document:contract#folder@folder:legal
  document:contract#viewer@user:bo
  folder:support#scope@task:sample[expiration:2099-01-01T00:00:00Z]
  folder:support#scope@task:over[expiration:2020-01-01T00:00:00Z]
assertions:
  assertTrue:
    - document:faq#view@user:ana
    - document:contract#view@user:bo
    - document:faq#in_scope@task:sample
  assertFalse:
    - document:contract#view@user:ana
    - document:budget#in_scope@task:sample
    - document:faq#in_scope@task:over
