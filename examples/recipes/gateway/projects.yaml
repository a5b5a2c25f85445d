# The projects behind the gateway. See docs/build/gateways.md.
schema: |-
  use constraint

  definition user {}

  definition org {
    relation member: user
  }

  definition project {
    relation org: org
    relation admin: user
    relation editor: user
    relation viewer: user
    permission manage = admin & org->member
    permission edit = (editor & org->member) + manage
    permission view = (viewer & org->member) + edit
    constraint has_org = at_least_one(org)
    constraint single_org = at_most_one(org)
  }
relationships: |-
  org:acme#member@user:ana
  org:acme#member@user:bo
  org:acme#member@user:cy
  org:acme#member@user:di
  project:apollo#org@org:acme
  project:apollo#admin@user:ana
  project:apollo#editor@user:bo
  project:apollo#viewer@user:cy
  project:apollo#admin@user:former
  project:apollo#editor@user:former
  project:apollo#viewer@user:former
assertions:
  assertTrue:
    - project:apollo#manage@user:ana
    - project:apollo#view@user:ana
    - project:apollo#edit@user:bo
    - project:apollo#view@user:cy
  assertFalse:
    - project:apollo#manage@user:bo
    - project:apollo#edit@user:cy
    - project:apollo#view@user:di # a member without a role
    - project:apollo#view@user:former # the roles without membership
