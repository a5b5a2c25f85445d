# Temporary access. See docs/model/patterns.md.
schema: |-
  use expiration

  definition user {}

  definition group {
    relation member: user | group#member
  }

  definition project {
    relation member: user | group#member
    relation guest: user with expiration | group#member with expiration
    permission view = member + guest
    // property never_public = private(*)
  }
relationships: |-
  project:apollo#member@user:ana
  project:apollo#guest@user:bo[expiration:2099-01-01T00:00:00Z]
  project:apollo#guest@user:eve[expiration:2020-01-01T00:00:00Z]
  project:apollo#guest@group:auditors#member[expiration:2099-01-01T00:00:00Z]
  group:auditors#member@user:cy
assertions:
  assertTrue:
    - project:apollo#view@user:ana
    - project:apollo#view@user:bo
    - project:apollo#view@user:cy
  assertFalse:
    - project:apollo#view@user:eve # expired
