# Tests of the schema: pemba validate --coverage examples/reports/reports_test.yaml
schema: |-
  use import

  import "reports.zed"

  // These relations stand for the portal's permissions of the same names.
  definition user {}

  definition subscription {
    relation member: user
  }

  definition model {
    relation subscriber: user
    relation read: user
    relation edit: user
  }

  definition project {
    relation read: user
    relation edit: user
  }
relationships: |-
  model:sales#read@user:ana
  model:sales#edit@user:ana
  model:sales#subscriber@user:bo
  model:sales#subscriber@user:cy
  report:q1#model@model:sales
  report:q1#reader@user:bo
  report:q1#reader@user:eve

  project:billing#read@user:ana
  project:billing#edit@user:ana
  subscription:automation#member@user:bo
  subscription:automation#member@user:cy
  job:nightly#project@project:billing
  job:nightly#subscription@subscription:automation
  job:nightly#reader@user:bo
  job:nightly#reader@user:eve
assertions:
  assertTrue:
    - report:q1#view@user:ana
    - report:q1#edit@user:ana
    - report:q1#view@user:bo
    - job:nightly#view@user:ana
    - job:nightly#edit@user:ana
    - job:nightly#view@user:bo
  assertFalse:
    - report:q1#edit@user:bo
    - report:q1#view@user:cy # in the subscription, but no reader
    - report:q1#view@user:eve # a reader who has left the subscription
    - job:nightly#edit@user:bo
    - job:nightly#view@user:cy
    - job:nightly#view@user:eve
