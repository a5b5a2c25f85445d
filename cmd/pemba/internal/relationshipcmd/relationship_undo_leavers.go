package relationshipcmd

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// shownLeavers is the number of possible leavers that a message names. The JSON of an undo has all that the server lists.
const shownLeavers = 20

// noteRevocations warns of ineffective exclusions and of overlapping undos.
func (u *undoRun) noteRevocations(plan *pembav1.PlanUndoResponse) {
	s := plan.GetSummary()
	for _, subject := range plan.GetUnaffectedSubjects() {
		u.app.Note("warning: --exclude-subject %s has no effect, because the undo has nothing to grant to that subject", subject)
	}
	u.noteEarlierUndos(s)
}

// leaverLines names the skipped subjects, and the command that includes the first. Each line begins with
// a line break.
func (u *undoRun) leaverLines(s *pembav1.UndoSummary) string {
	leavers := s.GetPossibleLeavers()
	if len(leavers) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nnothing is granted to %s who lost other relationships since, and may have left:", humanize.Count(int64(s.GetPossibleLeaverCount()), "subject"))
	shown := leavers[:min(len(leavers), shownLeavers)]
	for _, l := range shown {
		lost := "a relationship outside the scope of this key"
		if l.Lost != nil {
			lost = cli.RelationshipFrom(l.Lost).String()
		}
		fmt.Fprintf(&b, "\n    %s (%s): lost %s at revision %d%s", cli.ObjectOf(l.Subject), humanize.Count(int64(l.Updates), "update"), lost, l.Revision, byActor(l.Actor))
	}
	if more := s.GetPossibleLeaverCount() - uint64(len(shown)); more > 0 {
		fmt.Fprintf(&b, "\n    and %d more; -o json lists the first %d", more, len(leavers))
	}
	if s.GetPossibleLeaverCount() > 1 {
		b.WriteString("\nrepeat --include-subject for each who has not left, or pass --include-leavers for all")
	}
	first := cli.ObjectOf(leavers[0].Subject).String()
	including := proto.CloneOf(&u.selection)
	including.IncludedSubjects = append(including.IncludedSubjects, first)
	fmt.Fprintf(&b, "\nif %s has not left, run: %s", first, u.command(including))
	return b.String()
}

// leaversJSON is part of the result of an undo, and of its dry run.
type leaversJSON struct {
	PossibleLeaverCount uint64       `json:"possible_leaver_count,omitempty"`
	PossibleLeavers     []leaverJSON `json:"possible_leavers,omitempty"`
}

type leaverJSON struct {
	Subject  string              `json:"subject"`
	Updates  uint64              `json:"updates"`
	Lost     backup.Relationship `json:"lost,omitzero"`
	Revision uint64              `json:"revision"`
	Time     string              `json:"time"`
	Actor    string              `json:"actor,omitempty"`
}

func leaversData(s *pembav1.UndoSummary) leaversJSON {
	d := leaversJSON{PossibleLeaverCount: s.GetPossibleLeaverCount()}
	for _, l := range s.GetPossibleLeavers() {
		leaver := leaverJSON{
			Subject: cli.ObjectOf(l.Subject).String(), Updates: l.Updates,
			Revision: l.Revision, Time: timeparse.Format(l.Time.AsTime()), Actor: l.Actor,
		}
		if l.Lost != nil {
			leaver.Lost = backup.RelationshipData(cli.RelationshipFrom(l.Lost))
		}
		d.PossibleLeavers = append(d.PossibleLeavers, leaver)
	}
	return d
}
