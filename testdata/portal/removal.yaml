# Whoever is no user of the subscription has no right in it, whatever role is left over.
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
  subscription:modeler#participant@user:cleo
  model:sales#subscription@subscription:modeler
  model:sales#owner@user:ada
  model:sales#owner@user:ben
  model:sales#editor@user:cleo
  model:sales#contributor@user:dan
  diagram:flow#model@model:sales
  diagram:flow#checked_out_by@user:dan
  diagram:flow#published@user:*
assertions:
  assertTrue:
    - model:sales#edit@user:cleo
    - diagram:flow#view@user:cleo
    - model:sales#edit@user:ada
  assertFalse:
    - model:sales#read@user:ben
    - model:sales#share@user:ben
    - model:sales#comment@user:dan
    - diagram:flow#view@user:dan
    - diagram:flow#save@user:dan
    - diagram:flow#save@user:cleo
    - diagram:flow#check_out@user:cleo
    - subscription:modeler#access_portal@user:ben
