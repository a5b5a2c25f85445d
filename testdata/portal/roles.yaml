# The roles that the customer's decisions do not cover. Each comment cites the customer's rule.
schemaFile: schema.zed
relationships: |
  company:acme#pool_user@user:ada
  company:acme#pool_user@user:ben
  company:acme#pool_user@user:cleo
  company:acme#pool_user@user:dan
  company:acme#pool_user@user:eli
  company:acme#administrator@user:ada
  company:acme#scim_token@scim_token:directory
  subscription:modeler#company@company:acme
  subscription:modeler#service@service:modeler
  subscription:modeler#owner@user:ben
  subscription:modeler#viewer@user:cleo
  subscription:modeler#participant@user:dan
  subscription:modeler#create_open@user:*
  subscription:modeler#editor_share_open@user:*
  group:staff#company@company:acme
  group:designers#company@company:acme
  group:designers#subscription@subscription:modeler
  model:sales#subscription@subscription:modeler
  model:sales#owner@user:ben
  model:sales#contributor@user:dan
  diagram:funnel#model@model:sales
  diagram:funnel#published@user:*
  diagram:funnel#audience@user:ben
  diagram:funnel#audience@user:eli
  installation:this#operator@user:olga
  installation:this#observer@user:otto
assertions:
  assertTrue:
    # Roles: an administrator edits and deactivates users, and removes administrators.
    - company:acme#edit_user@user:ada
    - company:acme#deactivate_user@user:ada
    - company:acme#remove_administrator@user:ada
    # Flows, and rule 1: the company's users by role, its groups and its audit log.
    - company:acme#view_users_by_role@user:ada
    - company:acme#manage_groups@user:ada
    - company:acme#read_audit@user:ada
    - group:staff#manage@user:ada
    # Roles: a subscription owner sets its groups.
    - group:designers#manage@user:ben
    # Rules 5 and 8: a directory creates, renames, deactivates and reactivates users, and changes groups.
    - company:acme#list_users@scim_token:directory
    - company:acme#create_user@scim_token:directory
    - company:acme#edit_user@scim_token:directory
    - company:acme#activate_user@scim_token:directory
    - company:acme#deactivate_user@scim_token:directory
    - company:acme#manage_groups@scim_token:directory
    # Roles: a subscription viewer may create workspaces.
    - subscription:modeler#create_workspace@user:cleo
    # Rules 6 and 16: an owner is a user of the subscription, and sees the processes that name him.
    - diagram:funnel#listed_in_my_processes@user:ben
    # Rule 19: an operator creates companies and ends subscriptions.
    - installation:this#operate@user:olga
    - installation:this#observe@user:olga
    # The customer's rules have no observer. The portal's manual says that one only reads.
    - installation:this#observe@user:otto
  assertFalse:
    - installation:this#operate@user:otto
    - installation:this#observe@user:ada
    # Roles: only administrators manage the company's users and groups.
    - company:acme#edit_user@user:ben
    - group:staff#manage@user:ben
    - company:acme#remove_administrator@scim_token:directory
    # Roles: the switch editor_share_open lets editors share, but not contributors.
    - model:sales#share@user:dan
    # Rules 7 and 14: only users of the subscription see a published diagram, even if it names others.
    - diagram:funnel#listed_in_my_processes@user:eli
