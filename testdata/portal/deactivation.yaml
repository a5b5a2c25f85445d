# A deactivated user keeps his roles as data and has no right at all.
schemaFile: schema.zed
relationships: |
  company:acme#pool_user@user:ada
  company:acme#pool_user@user:ben
  company:acme#pool_user@user:cleo
  company:acme#pool_user@user:dan
  company:acme#administrator@user:ada
  subscription:modeler#company@company:acme
  subscription:modeler#service@service:modeler
  subscription:modeler#owner@user:ada
  subscription:modeler#participant@user:ada
  company:acme#deactivated@user:ben
  company:acme#administrator@user:ben
  subscription:modeler#participant@user:ben
  subscription:modeler#participant@user:cleo
  group:staff#company@company:acme
  group:staff#direct_member@user:ben
  group:staff#direct_member@user:cleo
  company:other#pool_user@user:eve
  company:other#administrator@user:eve
  group:theirs#company@company:other
  group:theirs#subscription@subscription:modeler
  model:sales#subscription@subscription:modeler
  model:sales#owner@user:ben
  model:sales#owner@user:ada
  model:sales#contributor@group:staff#member
assertions:
  assertTrue:
    - company:acme#sign_in@user:cleo
    - model:sales#comment@user:cleo
    - model:sales#owner@user:ben
  assertFalse:
    - company:acme#sign_in@user:ben
    - company:acme#create_user@user:ben
    - subscription:modeler#access_portal@user:ben
    - model:sales#read@user:ben
    - model:sales#share@user:ben
    - group:staff#member@user:ben
    - group:theirs#manage@user:ada
validation:
  company:acme#active_user:
    - "[user:ada] is <company:acme#pool_user>"
    - "[user:cleo] is <company:acme#pool_user>"
    - "[user:dan] is <company:acme#pool_user>"
