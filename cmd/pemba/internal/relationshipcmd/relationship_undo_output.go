package relationshipcmd

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func (u *undoRun) show(plan *pembav1.PlanUndoResponse) {
	s := plan.GetSummary()
	u.app.Note("undo of %s: %s%s", humanize.Count(int64(s.GetRevisions()), "revision"), undoCounts(s, "to be "), conflictLines(s))
	u.noteOtherRevisions(plan)
}

func (u *undoRun) noteOtherRevisions(plan *pembav1.PlanUndoResponse) {
	if n := plan.GetOtherRevisions(); n > 0 && !u.selection.Whole {
		u.app.Note("note: this is a part of a change that has %s; --whole undoes all of it", humanize.Irregular(n, "more revision", "more revisions"))
	}
}

func (u *undoRun) noteEarlierUndos(s *pembav1.UndoSummary) {
	if n := s.GetInheritedBans(); n > 0 {
		u.app.Note("note: this undo also restores %s that an earlier undo had to skip", humanize.Count(n, "ban"))
	}
	for _, revisions := range s.GetUnfinishedUndos() {
		u.app.Note("warning: the earlier undo of revision %s overlaps this one, and remains unfinished; to finish it, undo both in one command, excluding the same subjects", revisions)
	}
	for _, revisions := range s.GetExpiredUndos() {
		u.app.Note("warning: this undo may reinstate changes of revision %s, which was undone earlier but is no longer retained; check who gains access", revisions)
	}
}

// earlierUndosJSON is part of the result of an undo, and of its dry run.
type earlierUndosJSON struct {
	InheritedBans   uint64   `json:"inherited_bans,omitempty"`
	UnfinishedUndos []string `json:"unfinished_undos,omitempty"`
	ExpiredUndos    []string `json:"expired_undos,omitempty"`
}

func earlierUndosData(s *pembav1.UndoSummary) earlierUndosJSON {
	return earlierUndosJSON{InheritedBans: s.GetInheritedBans(), UnfinishedUndos: s.GetUnfinishedUndos(), ExpiredUndos: s.GetExpiredUndos()}
}

// unsafeJSON describes a part that grants nothing.
type unsafeJSON struct {
	Resource    string `json:"resource,omitempty"`
	Permission  string `json:"permission,omitempty"`
	Subject     string `json:"subject,omitempty"`
	SafeCommand string `json:"safe_command,omitempty"`
}

func (u *undoRun) unsafeData(s *pembav1.UndoSummary) *unsafeJSON {
	unsafe := s.GetUnsafe()
	if unsafe == nil {
		return nil
	}
	j := &unsafeJSON{Permission: unsafe.Permission}
	if unsafe.Resource != nil {
		j.Resource = cli.ObjectOf(unsafe.Resource).String()
		j.Subject = cli.ObjectOf(unsafe.Subject).String()
	}
	if safe := unsafe.SafeSelection; safe != nil {
		j.SafeCommand = u.command(safe)
	}
	return j
}

// command returns the command line for a selection whose filter, if any, is that of this command.
func (u *undoRun) command(s *pembav1.UndoSelection) string {
	words := phrases{"pemba relationship undo", rangesText(s.Revisions...)}
	words.add(s.Whole, "--whole")
	words.add(s.Ineffective, "--ineffective")
	words.add(s.Actor != "", "--actor "+cli.ShellWord(s.Actor))
	words.add(s.Filter != nil, "--filter "+cli.ShellWord(u.filter))
	for _, subject := range s.ExcludedSubjects {
		words = append(words, "--exclude-subject "+cli.ShellWord(subject))
	}
	for _, subject := range s.IncludedSubjects {
		words = append(words, "--include-subject "+cli.ShellWord(subject))
	}
	words.add(s.IncludeLeavers, "--include-leavers")
	words.add(s.Force, "--force")
	words.add(u.storeID != "", "--store "+u.storeID)
	return strings.Join(append(words, u.app.TargetFlags()), " ")
}

func undoCounts(s *pembav1.UndoSummary, tense string) string {
	var p phrases
	p.count(s.GetRestored(), tense+"restored")
	p.count(s.GetReverted(), tense+"reverted")
	p.count(s.GetDeleted(), tense+"deleted")
	p.count(s.GetConflicted(), tense+"skipped")
	p.count(s.GetExcluded(), "excluded")
	p.count(s.GetUnchanged(), "already undone")
	p.count(s.GetExpired(), "expired")
	return p.String()
}

// undoneJSON is the result of an undo.
type undoneJSON struct {
	FirstRevision uint64         `json:"first_revision,omitempty"`
	Revision      uint64         `json:"revision,omitempty"` // the last one written
	Restored      uint64         `json:"restored"`
	Reverted      uint64         `json:"reverted"`
	Deleted       uint64         `json:"deleted"`
	Unchanged     uint64         `json:"unchanged"`
	Expired       uint64         `json:"expired"`
	Conflicted    uint64         `json:"conflicted"`
	Conflicts     []conflictJSON `json:"conflicts,omitempty"`
	Excluded      uint64         `json:"excluded,omitempty"`
	Unsafe        *unsafeJSON    `json:"unsafe,omitempty"`
	leaversJSON
	earlierUndosJSON
}

type conflictJSON struct {
	Relationship backup.Relationship `json:"relationship"`
	Revision     uint64              `json:"revision"` // 0 if the cause is an excluded subject
	Time         string              `json:"time,omitempty"`
	Actor        string              `json:"actor,omitempty"`
	Unsafe       bool                `json:"unsafe,omitempty"`      // the cause is the unsafe part, not the revision
	Leaver       bool                `json:"leaver,omitempty"`      // its subject lost another relationship at the revision
	Ineffective  bool                `json:"ineffective,omitempty"` // the revision is in a selected range, but changed nothing
}

func conflictsData(s *pembav1.UndoSummary) (all []conflictJSON) {
	for _, c := range s.GetConflicts() {
		conflict := conflictJSON{Relationship: backup.RelationshipData(cli.RelationshipFrom(c.Relationship)), Revision: c.Revision, Actor: c.Actor}
		conflict.Unsafe = c.Unsafe
		conflict.Leaver = c.Leaver
		conflict.Ineffective = c.Ineffective
		if c.Time != nil {
			conflict.Time = timeparse.Format(c.Time.AsTime())
		}
		all = append(all, conflict)
	}
	return all
}

func (u *undoRun) printResult() error {
	a := u.app
	s := u.result.Summary
	d := undoneJSON{
		FirstRevision: u.result.FirstRevision, Revision: u.result.LastRevision, Restored: s.Restored, Reverted: s.Reverted, Deleted: s.Deleted,
		Unchanged: s.Unchanged, Expired: s.Expired, Conflicted: s.Conflicted, Conflicts: conflictsData(s), Excluded: s.GetExcluded(),
		Unsafe: u.unsafeData(s), leaversJSON: leaversData(s), earlierUndosJSON: earlierUndosData(s),
	}
	written := "nothing written"
	if d.Revision > 0 {
		written = "revision " + rangesText(&pembav1.RevisionRange{First: d.FirstRevision, Last: d.Revision})
	}
	if d.Conflicted > 0 && (a.Format == "table" || a.Format == "csv") {
		a.Note("conflicts:%s", conflictLines(s))
	}
	return a.One([]string{"revision", "restored", "reverted", "deleted", "unchanged", "expired", "conflicted"}, cli.Item{
		Text:  written + ": " + undoCounts(s, "") + conflictLines(s),
		Cells: strings.Fields(fmt.Sprint(d.Revision, d.Restored, d.Reverted, d.Deleted, d.Unchanged, d.Expired, d.Conflicted)),
		Value: d,
	})
}
