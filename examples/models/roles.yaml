# Roles (RBAC). See docs/model/patterns.md.
schema: |-
  definition user {}

  definition project {
    relation admin: user
    relation editor: user
    relation viewer: user
    permission manage = admin
    permission edit = editor + manage
    permission view = viewer + edit
    // property admin_has_all = implies(admin, *)
    // property all_can_view = implies(*, view)
  }
relationships: |-
  project:apollo#admin@user:ana
  project:apollo#editor@user:bo
  project:apollo#viewer@user:cy
assertions:
  assertTrue:
    - project:apollo#manage@user:ana
    - project:apollo#view@user:ana # through the hierarchy
    - project:apollo#edit@user:bo
    - project:apollo#view@user:cy
  assertFalse:
    - project:apollo#manage@user:bo
    - project:apollo#edit@user:cy
    - project:gemini#view@user:ana # roles are per project
