# Multi-tenancy. See docs/model/patterns.md.
schema: |-
  use constraint

  definition user {}

  definition tenant {
    relation admin: user
    relation member: user
    permission manage = admin
    permission access = member + admin
  }

  definition document {
    relation tenant: tenant
    relation viewer: user
    permission view = (viewer & tenant->access) + tenant->manage
    constraint has_tenant = at_least_one(tenant)
    constraint single_tenant = at_most_one(tenant)
    // property isolated = implies(*, tenant->access)
    // property admin_has_all = implies(tenant->admin, *)
  }
relationships: |-
  tenant:acme#admin@user:ana
  tenant:acme#member@user:bo
  tenant:acme#member@user:cy
  tenant:globex#admin@user:eve
  document:plan#tenant@tenant:acme
  document:plan#viewer@user:bo
  document:plan#viewer@user:eve
assertions:
  assertTrue:
    - document:plan#view@user:ana
    - document:plan#view@user:bo
    - tenant:acme#access@user:ana # an administrator needs no membership
  assertFalse:
    - document:plan#view@user:cy # a member without a grant
    - document:plan#view@user:eve # a grant without membership
