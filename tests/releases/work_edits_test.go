package releases

import (
	"fmt"
	"strings"
	"time"
)

func editScenarios() []scenario {
	list := []scenario{editScenario("large", largeEdits)}
	for _, s := range []scenario{
		editScenario("import", importEdits),
		editScenario("replace", replaceEdits),
		editScenario("delete", deleteEdits),
		editScenario("delete-object", deleteObjectEdits),
		editScenario("move", moveEdits),
	} {
		list = append(list, unmeasured(s)) // starting the command takes most of the time
	}
	// The cluster version determines what a revision records for a later undo.
	for _, s := range []scenario{
		editScenario("undo", undoEdits),
		editScenario("undo-conflicts", undoConflictEdits),
		editScenario("undo-commands", undoCommandEdits),
	} {
		held := s
		held.variant += "-held"
		held.held = true
		list = append(list, unmeasured(s), unmeasured(held))
	}
	return list
}

const editSchema = `use expiration

caveat on_network(network string, allowed string) { network == allowed }

definition user {}
definition group { relation member: user }
definition tenant { relation admin: user }
definition folder {
	relation tenant: tenant
	relation viewer: user | group#member
	permission view = viewer + tenant->admin
}
definition document {
	relation folder: folder
	relation viewer: user | user with on_network | user with expiration | group#member
	relation reader: user | user with on_network | user with expiration | group#member
	relation editor: user
	relation banned: user | group#member
	permission edit = editor - banned
	permission view = (viewer + reader + editor + folder->view) - banned
}`

// editWorld has two tenants that share one document. Eve is banned from the plan by name, and Gus
// from the memo through a group.
const editWorld = `tenant:acme#admin@user:ana
tenant:globex#admin@user:zoe
folder:acme#tenant@tenant:acme
folder:acme#viewer@user:fay
folder:globex#tenant@tenant:globex
group:eng#member@user:bo
group:eng#member@user:cai
group:eng#member@user:eve
group:outsiders#member@user:gus
document:plan#folder@folder:acme
document:plan#viewer@group:eng#member
document:plan#viewer@user:dan
document:plan#editor@user:cai
document:plan#banned@user:eve
document:memo#folder@folder:acme
document:memo#viewer@user:bo
document:memo#viewer@user:gus
document:memo#banned@group:outsiders#member
document:offer#folder@folder:acme
document:offer#folder@folder:globex
document:offer#viewer@user:bo[on_network:{"allowed":"office"}]
document:offer#viewer@user:dan[expiration:2099-01-01T00:00:00Z]
`

// newDocument is absent from editWorld.
const newDocument = `document:draft#viewer@group:eng#member
document:draft#viewer@user:dan[on_network:{"allowed":"home"}]
document:draft#viewer@user:fay[expiration:2099-01-01T00:00:00Z]
document:draft#editor@user:ana
document:draft#banned@user:bo
`

// changedPlan adds, changes, deletes and keeps relationships of document:plan.
const changedPlan = `document:plan#folder@folder:acme
document:plan#viewer@group:eng#member
document:plan#viewer@user:dan[expiration:2099-01-01T00:00:00Z]
document:plan#editor@user:hal
document:plan#banned@user:eve
`

const (
	replacePlan = "import plan.txt --replace document:plan"
	deleteAcme  = "delete-object tenant:acme --cascade folder#tenant --cascade document#folder"
)

func importEdits(e edits) {
	e.file("new.txt", newDocument)
	e.file("plan.txt", changedPlan)
	e.file("more.txt", newDocument+"document:draft#editor@user:hal\n")

	e.inEachFormat("touch", func(format string) {
		e.do("import plan.txt --dry-run" + format)
		e.do("import plan.txt" + format)
	})
	e.do("import plan.txt --touch")
	e.do("import plan.txt --dry-run --fail-on gain,loss")

	e.inEachFormat("create", func(format string) {
		e.do("import new.txt --create" + format)
		e.do("import more.txt --create --resume" + format)
	})
	e.do("import more.txt --create --resume --dry-run")
	e.do("import more.txt --create --resume")
	e.exiting(exitConflict).do("import more.txt --create")

	e.begin("batches")
	e.exiting(exitNegative).do("import new.txt --create --batch 2 --dry-run --fail-on gain -o json")
	e.do("import new.txt --create --batch 2")
	e.do("import plan.txt --batch 2 -o json")

	e.begin("standard input")
	e.reading(newDocument).do("import - --dry-run --permission document#edit")
	e.reading(newDocument).do("import - --create")
	e.reading("// identical lines\n" + changedPlan + "\n" + changedPlan).do("import - -o json")
}

func replaceEdits(e edits) {
	e.file("plan.txt", changedPlan)
	e.file("empty.txt", "")

	e.inEachFormat("yes", func(format string) {
		e.do(replacePlan + " --dry-run" + format)
		e.do(replacePlan + " --yes" + format)
		e.do(replacePlan + format) // finds no difference
	})
	e.do(replacePlan + " --dry-run --fail-on-drift -o json")

	e.begin("digest")
	e.exiting(exitUsage).do(replacePlan)
	e.exiting(exitNegative).do(replacePlan + " --dry-run --fail-on-drift -o json")
	e.keep("<digest>", printout.digest)
	e.as("hr").do("touch group:eng#member@user:ivy")
	e.do(replacePlan + " --confirm <digest>")

	e.begin("outdated digest")
	e.do(replacePlan + " --dry-run -o json")
	e.keep("<digest>", printout.digest)
	e.as("hr").do("touch document:plan#viewer@user:ivy")
	e.exiting(exitConflict).do(replacePlan + " --confirm <digest>")

	e.begin("several filters")
	e.reading(newDocument).do("import - --replace document:draft") // deletes nothing
	e.file("several.txt", changedPlan+"group:eng#member@user:bo\n")
	e.do("import several.txt --replace document:plan --replace group#member --batch 2 --yes -o json")

	e.begin("empty file")
	e.exiting(exitRefused).do("import empty.txt --replace document:plan --yes")
	e.do("import empty.txt --replace document:plan --allow-empty --dry-run")
	e.do("import empty.txt --replace document:plan --allow-empty --yes")
}

func deleteEdits(e edits) {
	e.inEachFormat("filter", func(format string) {
		e.do("bulk-delete document:plan --dry-run" + format)
		e.do("bulk-delete document:plan --yes" + format)
		e.do("bulk-delete document:plan" + format) // finds no match
	})
	e.do("bulk-delete document:plan --count 0")
	e.do("bulk-delete @user:bo --force")
	e.exiting(exitNegative).do("bulk-delete group:outsiders --dry-run --fail-on gain")
	e.do("bulk-delete group:outsiders member --yes") // lifts a ban

	e.begin("count")
	e.exiting(exitUsage).do("bulk-delete document viewer")
	e.exiting(exitConflict).do("bulk-delete document viewer user --count 4")
	e.exiting(exitConflict).do("bulk-delete document viewer user --count 6 --yes")
	e.do("bulk-delete document viewer user --count 5 --dry-run")
	e.do("bulk-delete document viewer user --count 5")
	e.do("touch document:plan#viewer@user:ivy[expiration:" + recentPast().Format(time.RFC3339) + "]")
	e.do("bulk-delete document:plan --count 4 -o json") // an expired match does not count

	e.begin("preconditions")
	e.exiting(exitConflict).do("bulk-delete document:plan --yes --must-match document:plan#editor@user:bo")
	e.exiting(exitConflict).do("bulk-delete document:plan --yes --must-not-match document:plan#banned")
	e.do("bulk-delete document:plan --dry-run --must-match document:plan#editor@user:cai")
	e.do("bulk-delete document:plan --yes --must-match document:plan#editor@user:cai --must-not-match document:draft")

	// Two of these relationships do not exist, and one is stored with another trait.
	plan := e.reading(changedPlan + "document:plan#editor@user:bo\n")
	e.inEachFormat("standard input", func(format string) {
		plan.do("delete - --dry-run" + format)
		plan.do("delete -" + format)
	})
	plan.do("delete -")
	plan.exiting(exitConflict).do("delete - --must-match document:plan#banned")
	e.reading("document:memo#banned@group:outsiders#member\n").do("delete - --must-match document:memo#banned")
}

func deleteObjectEdits(e edits) {
	e.inEachFormat("object", func(format string) {
		e.do("delete-object group:eng --dry-run" + format)
		e.do("delete-object group:eng --yes" + format)
	})
	e.do("delete-object group:eng --yes")
	e.exiting(exitUsage).do("delete-object user:bo")
	e.do("delete-object user:bo --yes")

	// The offer is kept, because it is also in the other tenant's folder.
	e.inEachFormat("cascade", func(format string) {
		e.do(deleteAcme + " --dry-run" + format)
		e.do(deleteAcme + " --yes" + format)
		e.do(deleteAcme + " --yes" + format)
	})
	e.do("delete-object tenant:globex --cascade folder#tenant,document#folder --yes -o json")

	e.begin("partial cascade")
	e.exiting(exitUsage).do(deleteAcme)
	e.exiting(exitNegative).do("delete-object tenant:acme --cascade folder#tenant --allow-remaining --dry-run --fail-on loss")
	e.do("delete-object tenant:acme --cascade folder#tenant --allow-remaining --yes -o json")
}

func moveEdits(e edits) {
	e.inEachFormat("same access", func(format string) {
		e.do("move document#viewer reader --dry-run" + format)
		e.do("move document#viewer reader" + format)
		e.do("move document#viewer reader --finish" + format)
	})

	e.begin("both names")
	e.do("move document#viewer reader")
	e.do("move document#viewer reader")
	e.reading("document:memo#viewer@user:bo\n").do("delete -")
	e.do("delete-object user:dan --yes")
	e.do("move document#viewer reader --finish")
	e.do("touch document:offer#viewer@user:ivy")
	e.do("delete document:memo#viewer@user:gus")

	e.begin("other access")
	e.do("move document#editor reader --dry-run")
	e.exiting(exitNegative).do("move document#editor reader --dry-run --fail-on loss -o json")
	e.exiting(exitRefused).do("move document#editor reader")
	e.do("move document#editor reader --force")
	e.do("move document#editor reader --finish")
}

// largeEdits exceeds one transaction of each operation but bulk-delete, which takes 100,000.
func largeEdits(e edits) {
	var lines strings.Builder
	for i := range 100 {
		fmt.Fprintf(&lines, "document:d%d#folder@folder:acme\ndocument:d%[1]d#banned@user:u%[1]d\n", i)
		for j := range 101 {
			fmt.Fprintf(&lines, "document:d%d#viewer@user:u%d\n", i, j)
		}
	}
	e.file("large.txt", lines.String())

	e.begin("import")
	e.do("touch group:eng#member@user:ivy")
	e.keep("<first>", nextRevision)
	e.doAndKeep("<last>", "import large.txt")
	e.doAndKeep("<undo>", "undo <first>..<last> --yes")
	e.do("undo <undo> --yes -o json")

	e.part = "delete"
	e.reading(lines.String()).do("delete -")
	e.undoAsPrinted("")

	e.part = "cascade"
	e.do(deleteAcme + " --yes -o json")
	e.undoAsPrinted(" -o csv")

	e.part = "move"
	e.do("move document#viewer reader")
}
