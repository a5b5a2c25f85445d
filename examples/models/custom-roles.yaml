# Custom roles. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition tenant {
    relation member: user
  }

  definition role {
    relation tenant: tenant
    relation assignee: user
  }

  definition project {
    relation tenant: tenant
    relation issue_closer: role#assignee
    relation deployer: role#assignee
    permission close_issue = issue_closer & tenant->member
    permission deploy = deployer & tenant->member
    // property isolated = implies(*, tenant->member)
  }
relationships: |-
  tenant:acme#member@user:ana
  tenant:acme#member@user:bo
  role:acme/triage#tenant@tenant:acme
  role:acme/triage#assignee@user:ana
  role:acme/release#tenant@tenant:acme
  role:acme/release#assignee@user:bo
  role:acme/release#assignee@user:eve
  project:apollo#tenant@tenant:acme
  project:apollo#issue_closer@role:acme/triage#assignee
  project:apollo#issue_closer@role:acme/release#assignee
  project:apollo#deployer@role:acme/release#assignee
  tenant:acme#member@user:cy
assertions:
  assertTrue:
    - project:apollo#close_issue@user:ana
    - project:apollo#close_issue@user:bo
    - project:apollo#deploy@user:bo
  assertFalse:
    - project:apollo#deploy@user:ana
    - project:apollo#close_issue@user:cy # a member without a role
    - project:apollo#close_issue@user:eve # a role without membership
    - project:apollo#deploy@user:eve
    - project:gemini#deploy@user:bo
