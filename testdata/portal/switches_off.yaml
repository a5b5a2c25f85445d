# All three policy switches off: creating, publishing and sharing belong to owners.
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
  subscription:modeler#participant@user:ben
  subscription:modeler#participant@user:cleo
  subscription:modeler#viewer@user:dan
  subscription:modeler#participant@user:dan
  model:sales#subscription@subscription:modeler
  model:sales#owner@user:ben
  model:sales#editor@user:cleo
  diagram:flow#model@model:sales
assertions:
  assertTrue:
    - subscription:modeler#create_workspace@user:ada
    - model:sales#publish@user:ben
    - model:sales#share@user:ben
    - model:sales#delete@user:ada
    - diagram:flow#publish@user:ben
    - diagram:flow#check_out@user:cleo
  assertFalse:
    - subscription:modeler#create_workspace@user:ben
    - subscription:modeler#create_workspace@user:dan
    - model:sales#delete@user:ben
    - model:sales#publish@user:cleo
    - model:sales#share@user:cleo
    - diagram:flow#publish@user:cleo
