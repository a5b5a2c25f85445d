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

// shownLeavers is the number of possible leavers in a warning. JSON has all that the server lists.
const shownLeavers = 20

// noteRevocations says which revocations an undo may reverse.
func (u *undoRun) noteRevocations(plan *pembav1.PlanUndoResponse) {
	s := plan.GetSummary()
	for _, subject := range plan.GetUnaffectedSubjects() {
		u.app.Note("warning: --exclude-subject %s has no effect, because the undo has nothing to grant to that subject", subject)
	}
	u.noteEarlierUndos(s)
	if undoUpdates(s) == 0 {
		return
	}
	u.app.Note("note: an undo cannot know of a revocation that was refused or never sent because its relationship was already missing; repeat any since %s",
		timeparse.Format(plan.GetChangedAt().AsTime()))
	u.noteLeavers(s)
}

func (u *undoRun) noteLeavers(s *pembav1.UndoSummary) {
	leavers := s.GetPossibleLeavers()
	if len(leavers) == 0 {
		return
	}
	var b strings.Builder
	fmt.Fprintf(&b, "warning: the undo grants access to %s who lost other relationships since, and may have left:", humanize.Count(int64(s.GetPossibleLeaverCount()), "subject"))
	shown := leavers[:min(len(leavers), shownLeavers)]
	for _, l := range shown {
		fmt.Fprintf(&b, "\n    %s (%s): lost %s at revision %d", cli.ObjectOf(l.Subject), humanize.Count(int64(l.Updates), "update"), cli.RelationshipFrom(l.Lost), l.Revision)
		if l.Actor != "" {
			b.WriteString(" by " + l.Actor)
		}
	}
	if more := s.GetPossibleLeaverCount() - uint64(len(shown)); more > 0 {
		fmt.Fprintf(&b, "\n    and %d more; -o json lists the first %d", more, len(leavers))
	}
	u.app.Note("%s\nto leave one out of the undo, pass --exclude-subject %s; after the undo, revoke its access again",
		b.String(), cli.ObjectOf(leavers[0].Subject))
}

// leaversJSON is part of the result of an undo, and of its dry run.
type leaversJSON struct {
	PossibleLeaverCount uint64       `json:"possible_leaver_count,omitempty"`
	PossibleLeavers     []leaverJSON `json:"possible_leavers,omitempty"`
}

type leaverJSON struct {
	Subject  string              `json:"subject"`
	Updates  uint64              `json:"updates"`
	Lost     backup.Relationship `json:"lost"`
	Revision uint64              `json:"revision"`
	Time     string              `json:"time"`
	Actor    string              `json:"actor,omitempty"`
}

func leaversData(s *pembav1.UndoSummary) leaversJSON {
	d := leaversJSON{PossibleLeaverCount: s.GetPossibleLeaverCount()}
	for _, l := range s.GetPossibleLeavers() {
		d.PossibleLeavers = append(d.PossibleLeavers, leaverJSON{
			Subject: cli.ObjectOf(l.Subject).String(), Updates: l.Updates, Lost: backup.RelationshipData(cli.RelationshipFrom(l.Lost)),
			Revision: l.Revision, Time: timeparse.Format(l.Time.AsTime()), Actor: l.Actor,
		})
	}
	return d
}
