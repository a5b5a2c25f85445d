# Folders and inheritance. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition folder {
    relation parent: folder
    relation viewer: user
    permission view = viewer + parent->view
    // property inherits = implies(parent->*, *)
  }

  definition document {
    relation parent: folder
    relation viewer: user
    permission view = viewer + parent->view
    // property inherits = implies(parent->*, *)
  }
relationships: |-
  folder:root#viewer@user:ana
  folder:plans#parent@folder:root
  document:budget#parent@folder:plans
  document:budget#viewer@user:bo
assertions:
  assertTrue:
    - document:budget#view@user:ana # two levels down
    - document:budget#view@user:bo
  assertFalse:
    - folder:plans#view@user:bo # access is not inherited upwards
    - document:budget#view@user:eve
