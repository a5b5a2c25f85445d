# Company, subscription, model, diagram. See docs/model/patterns.md.
schema: |-
  use expiration

  definition user {}

  definition group {
    relation member: user | group#member
  }

  definition company {
    relation admin: user
    relation member: user
    permission manage = admin
    permission access = member + admin
  }

  definition subscription {
    relation company: company
    relation seat: user
    relation active: user:* with expiration
    permission manage = company->manage
    permission access = seat & active & company->access
    // property isolated = implies(*, company->access)
  }

  definition model {
    relation subscription: subscription
    relation editor: user | group#member
    relation viewer: user | group#member
    permission share = subscription->manage
    permission edit = editor & subscription->access
    permission view = (viewer + editor) & subscription->access
    // property isolated = implies(*, subscription->company->access)
    // property needs_seat = implies(*, subscription->seat) except share
  }

  definition diagram {
    relation model: model
    permission edit = model->edit
    permission view = model->view
    // property isolated = implies(*, model->subscription->company->access)
    // property needs_seat = implies(*, model->subscription->seat)
  }
relationships: |-
  company:acme#admin@user:ana
  company:acme#member@user:bo
  company:acme#member@user:cy
  subscription:pro#company@company:acme
  subscription:pro#active@user:*[expiration:2099-01-01T00:00:00Z]
  subscription:pro#seat@user:bo
  subscription:pro#seat@user:eve
  group:design#member@user:bo
  group:design#member@user:cy
  model:sales#subscription@subscription:pro
  model:sales#editor@group:design#member
  model:sales#viewer@user:eve
  diagram:funnel#model@model:sales
  subscription:trial#company@company:acme
  subscription:trial#active@user:*[expiration:2020-01-01T00:00:00Z]
  subscription:trial#seat@user:bo
  model:costs#subscription@subscription:pro
  model:costs#viewer@user:bo
  model:salaries#subscription@subscription:pro
assertions:
  assertTrue:
    - diagram:funnel#edit@user:bo
    - diagram:funnel#view@user:bo
    - model:sales#share@user:ana
    - model:costs#view@user:bo
    - company:acme#access@user:ana # an administrator needs no membership
  assertFalse:
    - diagram:funnel#view@user:ana # no seat or role
    - diagram:funnel#view@user:cy # no seat
    - diagram:funnel#view@user:eve # not in the company
    - model:sales#share@user:bo
    - model:sales#edit@user:cy # an editor without a seat
    - model:costs#edit@user:bo # only a viewer
    - model:salaries#view@user:bo # a seat without a role
    - subscription:trial#access@user:bo # expired
