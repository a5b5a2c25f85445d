package querycmd

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// writtenJSON is the last write of a relationship, as data.
type writtenJSON struct {
	Revision uint64 `json:"revision,omitempty"`
	Time     string `json:"time,omitempty"` // of restored relationships, only tuples have one
	Actor    string `json:"actor,omitempty"`
	Restored bool   `json:"restored,omitempty"`
	attribution.Claim

	Before string `json:"before,omitempty"` // the start of the history, instead of all the rest
}

func writtenData(w *pembav1.Authorship) *writtenJSON {
	d := &writtenJSON{Revision: w.GetRevision(), Actor: w.GetActor(), Restored: w.GetRestored()}
	d.Claim = attribution.Claim{OnBehalfOf: w.GetOnBehalfOf(), Reason: w.GetReason()}
	if w.GetTime() != nil {
		d.Time = timeparse.Format(w.GetTime().AsTime())
	}
	return d
}

func (w *writtenJSON) text() string {
	switch {
	case w.Before != "":
		return "older than the history, which begins at " + w.Before
	case w.Restored && w.Time == "":
		return w.Actor
	case w.Restored:
		return fmt.Sprintf("at %s, %s", w.Time, w.Actor)
	case w.Actor == "" && w.IsEmpty():
		return fmt.Sprintf("at %s, revision %d", w.Time, w.Revision)
	}
	return fmt.Sprintf("at %s, revision %d, %s", w.Time, w.Revision, cli.By(w.Actor, w.Claim))
}

// authors has the last writes of an explanation's relationships, by key.
type authors map[engine.Relationship]*writtenJSON

func authorsOf(steps []*pembav1.ExplainStep) authors {
	out := authors{}
	for _, s := range steps {
		if w := s.GetWritten(); w != nil {
			out[cli.RelationshipFrom(s.GetRelationship()).Key()] = writtenData(w)
		} else if before := s.GetWrittenBefore(); before != nil {
			out[cli.RelationshipFrom(s.GetRelationship()).Key()] = &writtenJSON{Before: timeparse.Format(before.AsTime())}
		}
	}
	return out
}

// text lists the writes of the steps that an explanation shows; "" if there are none.
func (a authors) text(root *engine.Step) string {
	var lines strings.Builder
	listed := map[*writtenJSON]bool{}
	var walk func(*engine.Step)
	walk = func(s *engine.Step) {
		if w := a.of(s); w != nil && !listed[w] {
			listed[w] = true
			fmt.Fprintf(&lines, "\n  %s  %s", s.Relationship.Key().String(), w.text())
		}
		for _, child := range s.Steps {
			walk(child)
		}
	}
	walk(deciding(root, map[*engine.Step]bool{}))
	if len(listed) == 0 {
		return ""
	}
	return "\nWritten:" + lines.String()
}

func (a authors) of(s *engine.Step) *writtenJSON {
	if s.Relationship == nil {
		return nil
	}
	return a[s.Relationship.Key()]
}
