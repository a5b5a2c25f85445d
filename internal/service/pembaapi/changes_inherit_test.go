package pembaapi_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const anaViewsA, boViewsA = "document:a#viewer@user:ana", "document:a#viewer@user:bo"

// deploy replaces the relationships of the document.
func (o overlaps) deploy(lines ...string) *pembav1.UndoSelection {
	options := &pembav1.ReplaceOptions{Filters: []*v1.RelationshipFilter{{ResourceType: "document", OptionalResourceId: o.id}}, AllowDeletes: true}
	_, err := replaceWith(o.Context(), o.Harness, options, lines...)
	o.Require(err)
	return o.last()
}

func (o overlaps) summary(s *pembav1.UndoSelection) *pembav1.UndoSummary {
	o.Helper()
	r, err := pembav1.NewChangeServiceClient(o.Conn).PlanUndo(o.Context(), &pembav1.PlanUndoRequest{Selection: s})
	o.Require(err)
	return r.Summary
}

func (o overlaps) expectNamed(got []string, want *pembav1.UndoSelection) {
	o.Helper()
	if !slices.Equal(got, []string{fmt.Sprint(want.Revisions[0].First)}) {
		o.Errorf("the summary names the undos %q, want that of %v", got, want)
	}
}

func TestUndoInherits(t *testing.T) {
	for name, run := range map[string]func(o overlaps){
		"a ban that a filter covered": func(o overlaps) {
			o.write("viewer banned")
			o.undo(o.write("-banned"), o.write("clear"))
			o.expect("banned viewer")
			o.undo(o.last())
			o.expect("")
		},
		"a ban that a write named": func(o overlaps) {
			o.write("viewer banned")
			o.undo(o.write("clear"), o.write("reader -banned"))
			o.expect("banned viewer")
		},
		"a ban whose delete was retried": func(o overlaps) {
			o.write("viewer banned")
			first := o.write("-banned")
			first.Revisions[0].Last = o.write("-banned").Revisions[0].First
			o.undo(first, o.write("clear"))
			o.expect("banned viewer")
		},
		"nothing outside its filter": func(o overlaps) {
			o.write("banned")
			o.undo(o.apply("-"+eveIsBanned, anaViewsA), onlyRelation(o.apply("-"+eveIsBanned, boViewsA), "viewer"))
			o.expect("")
		},
		"the caveat of a ban": func(o overlaps) {
			const ban = eveIsBanned + `[below:{"limit":3}]`
			o.WriteSchema(strings.Replace(confirmedSchema, "banned: user", "banned: user | user with below", 1) + "\ncaveat below(n int, limit int) { n < limit }")
			o.apply(eveViews, ban)
			o.undo(o.write("-banned"), o.write("clear"))
			o.expectLines(eveViews, ban)
		},
		"no delete of what it has not added": func(o overlaps) {
			first := o.deploy(anaViewsA)
			second := o.deploy(anaViewsA, eveViews)
			o.undo(first)
			o.expectNamed(o.summary(second).UnfinishedUndos, first)
			o.undo(second)
			o.expectLines(anaViewsA)
		},
		"the delete of its own grant": func(o overlaps) {
			o.write("reader")
			first := o.write("viewer")
			second := o.write("clear")
			o.write("-reader")
			o.undo(second, first)
			o.expect("")
		},
		"no delete whose predecessor stays missing": func(o overlaps) {
			o.deploy(anaViewsA, eveIsBanned)
			first := o.deploy(boViewsA, eveIsBanned)
			second := o.write("clear")
			o.write("-banned")
			o.undo(second, first)
			o.expectLines(boViewsA)
		},
		"nothing from an undo that was undone": func(o overlaps) {
			o.write("banned")
			first := o.write("-banned")
			second := o.apply("-"+eveIsBanned, "document:b#viewer@user:bo", "document:b#viewer@user:cy")
			o.apply("-document:b#viewer@user:cy")
			o.undo(second)
			o.undo(o.last(), first)
			o.expectLines("document:b#viewer@user:bo")
		},
		"nothing for another page of its own delete": func(o overlaps) {
			o.apply(eveIsBanned, boViewsA)
			other := o.apply(anaViewsA)
			request := &v1.DeleteRelationshipsRequest{
				RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}, OptionalLimit: 1, OptionalAllowPartialDeletions: true,
			}
			var pages []*pembav1.UndoSelection
			for range 3 {
				_, err := v1.NewPermissionsServiceClient(o.Conn).DeleteRelationships(o.Context(), request)
				o.Require(err)
				pages = append(pages, o.last())
			}
			o.undo(other)
			for _, page := range pages {
				if n := o.summary(page).InheritedBans; n > 0 {
					o.Errorf("the undo of %v inherits %d bans", page, n)
				}
			}
		},
		"no grant, and no half of a replacement": func(o overlaps) {
			o.deploy(anaViewsA, eveIsBanned)
			first := o.deploy(boViewsA)
			second := o.deploy(boViewsA, lateViewer)
			o.undo(first)
			o.expectNamed(o.summary(second).UnfinishedUndos, first)
			o.undo(second)
			o.expectLines(boViewsA, eveIsBanned)
			o.undo(first)
			o.expectLines(anaViewsA, eveIsBanned)
		},
		"nothing that it does not cover": func(o overlaps) {
			o.write("banned")
			first := o.write("viewer -banned")
			bystander := o.write("reader")
			o.write("viewer")
			o.Fails(runUndo(interrupted(o.Context(), o.Stepper, 2), o.Stepper, first), codes.Canceled, "") // after its record
			o.undo(bystander)
			o.expect("viewer")
		},
		"no ban that is lifted meanwhile": func(o overlaps) {
			o.WriteSchema(confirmedSchema + "\ndefinition group { relation member: user }")
			o.write("viewer banned")
			first := o.write("-banned")
			second := o.apply("-"+eveIsBanned, "group:g#member@user:bo") // it changes only another type
			o.undo(first)
			beforeTransaction(o.Stepper, 1, func(context.Context) { o.write("-banned") })
			o.undo(second)
			o.expect("viewer")
		},
		"nothing that the schema no longer allows": func(o overlaps) {
			o.write("banned")
			first := o.write("-banned")
			second := o.write("viewer -banned")
			o.undo(first)
			o.WriteSchema(strings.Replace(confirmedSchema, "banned: user", "banned: user with expiration", 1))
			o.expectNamed(o.summary(second).UnfinishedUndos, first)
			o.undo(second)
			o.expect("")
		},
	} {
		t.Run(name, func(t *testing.T) { run(startOverlaps(t)) })
	}
}

func TestScopedKeyInheritsOnlyWithinItsScope(t *testing.T) {
	const root, team = 0, 1
	const groupIsBanned = "document:a#banned@group:g#member"
	callers, withKeys := servertest.TeamKeys(t, "", "types=document,user")
	s := startWithDeleteLimit(t, 100, withKeys)
	text := strings.Replace(confirmedSchema, "banned: user", "banned: user | group#member", 1) + "\ndefinition group { relation member: user }"
	_, err := s.Schemas.WriteSchema(callers[root], &v1.WriteSchemaRequest{Schema: text})
	s.Require(err)
	o := overlaps{s, "a"}
	write := func(lines ...string) *pembav1.UndoSelection {
		s.Require(writeBulk(callers[root], s, &pembav1.WriteBulkOptions{}, lines...))
		return o.last()
	}
	write(eveIsBanned, groupIsBanned)
	first := write("-"+eveIsBanned, "-"+groupIsBanned)
	second := write("-"+eveIsBanned, "-"+groupIsBanned, boViewsA)
	s.Require(runUndo(callers[root], s, first))
	s.Require(runUndo(callers[team], s, second))
	o.expectLines(eveIsBanned)
}

func TestInterruptedUndoWritesInheritedBansFirst(t *testing.T) {
	const users = 700 // with their bans, more than one transaction
	s := startWithDeleteLimit(t, 2*users, nil)
	s.WriteSchema(confirmedSchema)
	o := overlaps{s, "a"}
	var all, lifted []string
	for i := range users {
		ban := fmt.Sprint("document:a#banned@user:", i)
		all = append(all, ban, fmt.Sprint("document:a#viewer@user:", i))
		lifted = append(lifted, "-"+ban)
	}
	o.apply(all...)
	first := o.apply(lifted...)
	second := o.write("clear")
	o.undo(first)
	s.Fails(runUndo(interrupted(t.Context(), s, 3), s, second), codes.Canceled, "") // after its record and one part
	written := readState(s, s.Replica.Head()).lines()
	if len(written) == 0 || len(written) == len(all) {
		t.Fatalf("the interrupted undo has written %d of %d relationships", len(written), len(all))
	}
	for _, line := range written {
		if !slices.Contains(written, strings.Replace(line, "viewer", "banned", 1)) {
			t.Fatalf("%s is restored without its ban", line)
		}
	}
	o.undo(second)
	o.expectLines(all...)
}

func TestStandingUndoOutlivesItsRevisions(t *testing.T) {
	expire := func(o overlaps, s *pembav1.UndoSelection) {
		o.PortalWrites(store.Transaction{Floor: store.Revision(s.Revisions[0].First)})
	}
	t.Run("a skipped ban requires force", func(t *testing.T) {
		o := startOverlaps(t)
		o.apply(eveViews, eveIsBanned, "document:b#reader@user:bo")
		first := o.write("-banned")
		bystander := o.apply("-document:b#reader@user:bo")
		second := o.write("clear")
		o.undo(first)
		expire(o, first)
		o.undo(bystander)
		refusesUndo(o.Stepper, second, "could restore a grant without its ban")
		second.Force = true
		o.undo(second)
		o.expect("reader viewer")
	})
	t.Run("unless the ban is unrelated or back", func(t *testing.T) {
		const other = "document:b#reader@user:bo"
		o := startOverlaps(t)
		o.apply(eveViews, eveIsBanned, other)
		first := o.write("-banned")
		second := o.apply("-"+eveViews, "-"+eveIsBanned, "-"+other)
		o.undo(first)
		expire(o, first)
		o.undo(onlyRelation(second, "reader"))
		o.write("banned")
		o.undo(second)
		o.expectLines(eveViews, eveIsBanned, other)
	})
	t.Run("any other overlap is reported", func(t *testing.T) {
		o := startOverlaps(t)
		first := o.write("viewer")
		second := o.write("clear")
		o.undo(first)
		expire(o, first)
		o.expectNamed(o.summary(second).ExpiredUndos, first)
	})
}

func TestDeploymentIsCanceled(t *testing.T) {
	t.Run("despite a conflict", func(t *testing.T) {
		o := startOverlaps(t)
		o.deploy(anaViewsA)
		first := o.deploy(boViewsA)
		second := o.deploy(eveViews, lateViewer)
		o.apply(lateViewer)
		o.undo(second, first)
		o.expectLines(anaViewsA, lateViewer)
	})
	t.Run("unless only a part is undone", func(t *testing.T) {
		o := startOverlaps(t)
		first := deleteByMistake(o.Stepper, eveViews)
		second := listedChanges(o.Stepper, func() error {
			options := &pembav1.ReplaceOptions{Filters: []*v1.RelationshipFilter{{ResourceType: "document"}}, BatchSize: 2}
			_, err := replaceWith(t.Context(), o.Harness, options, anaViewsA, boViewsA, lateViewer, "document:b#viewer@user:bo")
			return err
		})
		o.apply(anaViewsA, lateViewer) // the undo of either part then needs a record
		o.undo(&pembav1.UndoSelection{Revisions: second.Revisions[:1]})
		if s := o.summary(first); s.Conflicted != 1 {
			t.Errorf("the earlier undo is planned as %v, want a conflict", s)
		}
	})
	t.Run("unless its undo is interrupted", func(t *testing.T) {
		o := startOverlaps(t)
		var many []string
		for i := range 1200 {
			many = append(many, fmt.Sprint("document:a#reader@user:", i))
		}
		first := deleteByMistake(o.Stepper, eveViews)
		second := o.deploy(many...)
		o.apply(many[0])
		o.Fails(runUndo(interrupted(t.Context(), o.Stepper, 3), o.Stepper, second), codes.Canceled, "")
		if s := o.summary(first); s.Conflicted != 1 {
			t.Errorf("the earlier undo is planned as %v, want a conflict", s)
		}
	})
	t.Run("unless an inherited ban hides a withheld role", func(t *testing.T) {
		o := startOverlaps(t)
		o.deploy(eveViews, "document:a#banned@user:bo")
		first := o.apply(eveViews + "[expiration:2100-01-01T00:00:00Z]")
		o.apply("document:a#banned@user:cy")
		lifted := o.apply("-document:a#banned@user:bo", "-document:a#banned@user:cy")
		second := o.deploy("document:a#reader@user:eve")
		o.write("-reader")
		o.undo(lifted, second, first) // the second has two changes, and so has its undo
		o.expect("banned banned")
	})
	t.Run("unless its undo withheld a role", func(t *testing.T) {
		o := startOverlaps(t)
		o.deploy(eveViews)
		first := o.deploy(eveViews + "[expiration:2100-01-01T00:00:00Z]")
		second := o.deploy("document:a#reader@user:eve", lateViewer)
		o.write("-reader")
		o.undo(second, first)
		o.expect("")
	})
}

func TestRevertedCommand(t *testing.T) {
	t.Run("does not halve a rollback", func(t *testing.T) {
		o := startOverlaps(t)
		o.deploy(anaViewsA)
		first := o.deploy(boViewsA)
		o.undo(o.write("clear"), first)
		o.expectLines(boViewsA)
	})
	t.Run("is no move", func(t *testing.T) {
		o := startOverlaps(t)
		o.write("viewer banned")
		first := o.write("-banned")
		o.undo(o.write("-viewer banned"), first)
		o.expect("banned viewer")
	})
}

// A second mistake writes Eve's grant again, which the undo of the first would not have restored.
func TestStandingUndoKeepsNoGrantThatItWouldWithhold(t *testing.T) {
	withoutEve := func(s *pembav1.UndoSelection) *pembav1.UndoSelection {
		s.ExcludedSubjects = []string{"user:eve"}
		return s
	}
	for name, run := range map[string]func(o overlaps){
		"excluded from the first":  func(o overlaps) { o.undo(withoutEve(o.write("-viewer")), o.write("viewer")) },
		"excluded from the second": func(o overlaps) { o.undo(o.write("-viewer"), withoutEve(o.write("viewer"))) },
		"unsafe filter": func(o overlaps) {
			o.write("banned")
			o.undo(onlyRelation(o.write("clear"), "viewer"), o.write("viewer"))
		},
		"revoked replacement": func(o overlaps) {
			first := o.write("-viewer reader")
			o.write("-reader")
			o.undo(first, o.write("viewer"))
		},
		"possible revocation": func(o overlaps) {
			first := o.write("-viewer")
			first.Revisions[0].Last = o.write("-viewer").Revisions[0].First
			o.undo(first, o.write("viewer"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := startOverlaps(t)
			o.write("viewer")
			run(o)
			o.expect("")
		})
	}
}
