# Role bindings. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition tenant {}

  definition role {
    relation viewer: user:*
    relation deployer: user:*
  }

  definition binding {
    relation role: role
    relation subject: user
    permission view = subject & role->viewer
    permission deploy = subject & role->deployer
  }

  definition project {
    relation tenant: tenant
    relation binding: binding
    permission view = binding->view
    permission deploy = binding->deploy
    // property only_bound_subjects = implies(*, binding->subject)
  }
relationships: |-
  role:reader#viewer@user:*
  role:operator#viewer@user:*
  role:operator#deployer@user:*
  project:apollo#tenant@tenant:acme
  project:apollo#binding@binding:b1
  project:apollo#binding@binding:b2
  binding:b1#role@role:reader
  binding:b1#subject@user:ana
  binding:b2#role@role:operator
  binding:b2#subject@user:bo
  project:gemini#tenant@tenant:globex
  project:gemini#binding@binding:b3
  binding:b3#role@role:operator
  binding:b3#subject@user:bo
  project:gemini#binding@binding:b4
  binding:b4#role@role:suspended
  binding:b4#subject@user:cy
assertions:
  assertTrue:
    - project:apollo#view@user:ana
    - project:apollo#view@user:bo
    - project:apollo#deploy@user:bo
    - project:gemini#deploy@user:bo
  assertFalse:
    - project:apollo#deploy@user:ana
    - project:gemini#view@user:ana
    - project:gemini#deploy@user:ana
    - project:gemini#view@user:cy # a role without actions
