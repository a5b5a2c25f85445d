# Groups and teams. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition group {
    relation member: user | group#member
  }

  definition document {
    relation viewer: user | group#member
    permission view = viewer
    // property never_public = private(*)
  }
relationships: |-
  group:engineering#member@group:backend#member
  group:engineering#member@user:ana
  group:backend#member@user:bo
  document:handbook#viewer@group:engineering#member
  document:oncall#viewer@group:backend#member
assertions:
  assertTrue:
    - document:handbook#view@user:ana
    - document:handbook#view@user:bo # nested group
    - document:oncall#view@user:bo
  assertFalse:
    - document:oncall#view@user:ana # only in the outer group
    - document:handbook#view@user:eve
