package main

import "testing"

const strandedSchema = `definition user {}
definition org { relation member: user }
definition team {
	relation org: org
	relation parent: team
	relation member: user
}
definition folder {
	relation org: org
	relation owner: user
	permission view = owner + org->member
}
definition doc {
	relation folder: folder
	relation team: team
	relation author: user
	relation viewer: user
	permission view = viewer + team->member + folder->view
}
`

const strandedModel = `model
  schema 1.1
type user
type org
  relations
    define member: [user]
type team
  relations
    define org: [org]
    define parent: [team]
    define member: [user]
type folder
  relations
    define org: [org]
    define owner: [user]
    define view: owner or member from org
type doc
  relations
    define folder: [folder]
    define team: [team]
    define author: [user]
    define viewer: [user]
    define view: viewer or member from team or view from folder
`

const strandedData = `org:acme#member@user:ana
folder:plans#org@org:acme
folder:plans#owner@user:bo
team:ops#org@org:acme
team:ops#member@user:ana
team:night#parent@team:ops
team:night#member@user:cy
doc:q1#folder@folder:plans
doc:q1#team@team:ops
doc:q1#author@user:bo
doc:q1#viewer@user:cy
folder:empty#org@org:bare
doc:blank#folder@folder:empty
team:bare#org@org:bare
team:lone#member@user:ana
doc:lone#team@team:lone
doc:lone#viewer@user:cy
`

func TestCascadeStrandsNoGrants(t *testing.T) {
	steps := []withinStep{
		{"delete-object team:lone --cascade team#parent --yes", 3, []string{`grants of doc:lone `, `add --cascade doc#team;`, `--allow-remaining`}, nil},
		{"delete-object folder:plans --cascade doc#folder --dry-run", 0, nil, nil},

		// Objects that have only their links keep no grant.
		{"delete-object org:bare --cascade team#org --yes", 0, []string{`2 objects`}, nil},
		// The document stays in the team's organization.
		{"delete-object team:ops --cascade team#parent --yes", 0, []string{`2 objects`, `doc#team: 1 link`}, nil},
		// A revocation is not refused, although the document's author looks like its parent.
		{"delete-object user:bo --cascade folder#owner --yes", 0, nil, nil},

		{"delete-object team:lone --cascade team#parent --yes --allow-remaining", 0, nil, nil},
		{"read doc viewer", 0, []string{`doc:lone#viewer@user:cy`, `doc:q1#viewer@user:cy`}, nil},
	}
	t.Run("main schema", func(t *testing.T) {
		w := &withinTest{T: t, dir: t.TempDir()}
		w.load("schema write", "schema.zed", strandedSchema)
		w.load("relationship import", "data.txt", strandedData)
		w.check(steps)
	})
	t.Run("store", func(t *testing.T) {
		w := &withinTest{T: t, dir: t.TempDir()}
		w.loadStore(strandedModel, strandedData)
		w.check(steps)
	})
}

// The document is only shared with the team, and stays in its organization.
func TestSharedDocumentIsNotStranded(t *testing.T) {
	w := &withinTest{T: t, dir: t.TempDir()}
	w.load("schema write", "schema.zed", `definition user {}
		definition org { relation admin: user }
		definition team {
			relation parent: team
			relation member: user
			permission belongs = member + parent->belongs
		}
		definition doc {
			relation org: org
			relation owner: user
			relation shared_with: team
			permission view = owner + org->admin + shared_with->belongs
		}`)
	w.load("relationship import", "data.txt", "team:ops#member@user:ana\norg:acme#admin@user:cy\ndoc:memo#org@org:acme\ndoc:plan#org@org:acme\ndoc:plan#owner@user:bo\ndoc:plan#shared_with@team:ops\n")
	w.check([]withinStep{{"delete-object team:ops --cascade team#parent --yes", 0, nil, nil}})
}

// The project may be the warehouse's parent or its child, so the printed command must ask.
func TestMutualLinksAreNotConfirmed(t *testing.T) {
	w := &withinTest{T: t, dir: t.TempDir()}
	w.load("schema write", "schema.zed", `definition user {}
		definition project {
			relation warehouse: warehouse
			relation admin: user
			permission list = admin + warehouse->owner
		}
		definition warehouse {
			relation project: project
			relation owner: user
			permission manage = owner + project->admin
		}`)
	w.load("relationship import", "data.txt", "project:p#warehouse@warehouse:w\nwarehouse:w#project@project:p\nproject:p#admin@user:ana\n")
	w.check([]withinStep{{"delete-object user:ana --within warehouse:w --yes", 3, []string{`points back to the objects of --cascade project#warehouse`, `command is`}, []string{`--yes`}}})
}
