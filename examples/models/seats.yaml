# Seat limits. See docs/model/patterns.md.
schema: |-
  use constraint

  definition user {}

  definition seat {
    relation holder: user
    constraint one_holder = at_most_one(holder)
  }

  definition subscription {
    relation seat: seat
    permission access = seat->holder
    // property never_public = private(*)
  }
relationships: |-
  subscription:pro#seat@seat:pro/1
  subscription:pro#seat@seat:pro/2
  seat:pro/1#holder@user:ana
  seat:basic/1#holder@user:bo
assertions:
  assertTrue:
    - subscription:pro#access@user:ana
  assertFalse:
    - subscription:pro#access@user:bo # a seat of another subscription
