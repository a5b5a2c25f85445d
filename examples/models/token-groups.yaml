# Groups from a sign-in token. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition group {
    relation member: user
  }

  definition document {
    relation viewer: user | group#member
    relation banned: user | group#member
    permission view = viewer - banned
    // property bans_win = exclusive(*, banned)
  }
relationships: |-
  document:handbook#viewer@group:engineering#member
  document:handbook#banned@group:contractors#member
  document:handbook#viewer@group:contractors#member
assertions:
  assertTrue:
    - document:handbook#view@group:engineering#member
  assertFalse:
    - document:handbook#view@group:sales#member
    - document:handbook#view@group:contractors#member # the ban overrides the grant
    - document:handbook#view@user:bo # without the groups of his token
