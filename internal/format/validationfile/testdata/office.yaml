# An office, with what holds and what does not.
schema: |-
  caveat idle(minutes int) { minutes < 5 }

  definition user {}

  definition document {
    relation viewer: user | user:* | user with idle
    relation banned: user
    permission view = viewer - banned
  }
relationships: |
  // somebody
  document:a#viewer@user:anne
  document:a#viewer@user:bob[idle]
  document:b#viewer@user:*
  document:b#banned@user:carl
assertions:
  assertTrue:
    # the first
    - document:a#view@user:anne
    - 'document:a#view@user:bob with {"minutes": 3}'
  assertFalse:
    - "document:a#view@user:carl"
    - document:b#view@user:carl
  assertCaveated:
    - document:a#view@user:bob
    - document:a#view@user:anne
validation:
  document:a#view:
    - "[user:anne] is <document:a#viewer>"
    - "[user:bob[...]] is <document:a#viewer>"
  document:b#view:
    - "[user:*] is <document:b#viewer>"
