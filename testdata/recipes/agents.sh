# Continues docs/build/agents.md, for TestDocsRecipesAdmitNoStranger.

# finds USER TASK IDS requires that both ways to filter give these documents.
finds() {
  sed "s/\"ana\"/\"$1\"/" "$app/filter.mjs" > "$app/other.mjs"
  before=$(pemba lookup-resources document view "user:$1" --where "in_scope@task:$2")
  after=$(node "$app/other.mjs" "$2")
  test "$before $after" = "${3:+document:$3} [${3:+\"$3\"}]" || { echo "$1 finds $before $after, want '$3'" >&2; return 1; }
}

# violates CONSTRAINT RELATIONSHIP... requires that the constraint refuses the write.
violates() {
  if pemba relationship create "${@:2}" 2> refusal; then echo "created ${*:2}" >&2; return 1; fi
  grep -q "$1" refusal
}

# A second tenant chooses Acme's ids, for its objects and for the scope of its task.
pemba relationship create 'folder:globex#org@org:globex' 'folder:globex#viewer@user:eve'
violates single_org 'folder:support#org@org:globex' 'folder:support#viewer@user:eve'
violates single_folder 'document:faq#folder@folder:globex'
violates has_org 'folder:unclaimed#viewer@user:eve'
violates has_folder 'document:unclaimed#viewer@user:eve'
other=$(start_task globex support finance)
finds eve "$other" ''
finds eve "$task" ''
finds ana "$task" faq

# A removed member has a running task and a direct grant, and starts another task.
pemba relationship create 'document:faq#viewer@user:ana'
pemba relationship delete-object user:ana --within org:acme --cascade 'folder#org,document#folder' --yes
finds ana "$task" ''
finds ana "$(start_task support finance legal)" ''
finds bo "$task" contract
