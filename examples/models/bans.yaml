# Bans and deny lists. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition forum {
    relation reader: user | user:*
    relation banned: user
    permission view = reader - banned
    // property bans_win = exclusive(*, banned)
  }

  definition post {
    relation forum: forum
    relation author: user
    permission view = (author + forum->view) - forum->banned
    // property bans_win = exclusive(*, forum->banned)
  }
relationships: |-
  forum:general#reader@user:*
  forum:general#banned@user:eve
  post:hello#forum@forum:general
  post:hello#author@user:eve
  post:draft#author@user:bo
assertions:
  assertTrue:
    - forum:general#view@user:ana
    - post:hello#view@user:ana
    - post:draft#view@user:bo # his own, in no forum yet
  assertFalse:
    - forum:general#view@user:eve # despite the wildcard
    - post:hello#view@user:eve # despite being the author
