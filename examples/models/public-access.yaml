# Public access. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition anonymous {}

  definition document {
    relation editor: user
    relation viewer: user | user:* | anonymous:*
    permission edit = editor
    permission view = viewer + edit
    // property only_view_is_public = private(*) except view
  }
relationships: |-
  document:handbook#viewer@user:*
  document:homepage#viewer@user:*
  document:homepage#viewer@anonymous:*
  document:draft#editor@user:ana
assertions:
  assertTrue:
    - document:handbook#view@user:eve
    - document:homepage#view@anonymous:visitor
    - document:draft#view@user:ana # through edit
  assertFalse:
    - document:handbook#view@anonymous:visitor
    - document:homepage#edit@user:eve
    - document:draft#view@user:eve
