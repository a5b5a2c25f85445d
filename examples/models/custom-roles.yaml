# Custom roles. See docs/model/patterns.md.
schema: |-
  definition user {}

  definition role {
    relation assignee: user
  }

  definition project {
    relation issue_closer: role#assignee
    relation deployer: role#assignee
    permission close_issue = issue_closer
    permission deploy = deployer
  }
relationships: |-
  project:apollo#issue_closer@role:acme/triage#assignee
  project:apollo#issue_closer@role:acme/release#assignee
  project:apollo#deployer@role:acme/release#assignee
  role:acme/triage#assignee@user:ana
  role:acme/release#assignee@user:bo
assertions:
  assertTrue:
    - project:apollo#close_issue@user:ana
    - project:apollo#close_issue@user:bo
    - project:apollo#deploy@user:bo
  assertFalse:
    - project:apollo#deploy@user:ana
    - project:gemini#deploy@user:bo
