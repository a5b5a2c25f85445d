# Tests of the schema: pemba validate --coverage examples/recipes
schemaFile: organizations.zed
relationships: |-
  org:acme#owner@user:ana
  org:acme#member@user:bo
  org:acme#member@user:cy
  role:acme/release#org@org:acme
  role:acme/release#assignee@user:bo
  role:acme/release#assignee@user:eve
  project:apollo#org@org:acme
  project:apollo#deployer@role:acme/release#assignee
assertions:
  assertTrue:
    - org:acme#access@user:ana
    - project:apollo#deploy@user:ana
    - project:apollo#deploy@user:bo
  assertFalse:
    - org:acme#manage@user:bo
    - project:apollo#deploy@user:cy # a member without the role
    - project:apollo#deploy@user:eve # the role without membership
