# Attributes (ABAC). See docs/model/patterns.md.
schema: |-
  definition user {}

  caveat trusted_session(address ipaddress, network string, mfa bool) {
    mfa && address.in_cidr(network)
  }

  definition report {
    relation viewer: user with trusted_session
    permission view = viewer
    // property never_public = private(*)
  }
relationships: |-
  report:audit#viewer@user:ana[trusted_session:{"network":"10.0.0.0/8"}]
assertions:
  assertTrue:
    - 'report:audit#view@user:ana with {"address": "10.1.2.3", "mfa": true}'
  assertFalse:
    - 'report:audit#view@user:ana with {"mfa": false}'
    - 'report:audit#view@user:ana with {"address": "192.0.2.1", "mfa": true}'
    - 'report:audit#view@user:ana with {"address": "192.0.2.1", "mfa": true, "network": "0.0.0.0/0"}' # the stored value wins
    - 'report:audit#view@user:eve with {"address": "10.1.2.3", "mfa": true}'
  assertCaveated:
    - report:audit#view@user:ana
