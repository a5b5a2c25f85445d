package relationshipcmd

import (
	"fmt"
	"sync"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// doubtKind is a sign of a faulty export. It causes only a warning, because it can also be meant.
type doubtKind int

const (
	undeletedRows doubtKind = iota
	skippedTitle
	nullValue
	roundedID
	doubtKinds
)

type doubt struct {
	text string // empty for none
	line int    // 0 until the line has been parsed
}

// doubts has the first of each kind in one pass over an input. A nil pointer ignores them.
type doubts [doubtKinds]doubt

func (d *doubts) add(kind doubtKind, format string, args ...any) {
	if d != nil && d[kind].text == "" {
		d[kind].text = fmt.Sprintf(format, args...)
	}
}

// endLine checks the relationship of a line, and gives the line's number to its doubts.
func (d *doubts) endLine(line int, r *engine.Relationship) {
	for _, id := range [...]string{objectid.ID.Decode(r.Resource.ID), objectid.ID.Decode(r.Subject.ID)} {
		if objectid.IsRounded(id) {
			d.add(roundedID, "unless it is meant, %s", objectid.DescribeRounded(id))
		}
	}
	for i := range d {
		if d[i].text != "" && d[i].line == 0 {
			d[i].line = line
		}
	}
}

// doubtWarnings prints each kind once, however often a command reads its input.
type doubtWarnings struct {
	app *cli.App

	mu      sync.Mutex // a pass can outlive its call
	printed [doubtKinds]bool
}

// print ends the progress bar if it has anything to say. w may be nil.
func (w *doubtWarnings) print(found *doubts, bar *cli.Progress) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for kind, d := range found {
		if d.text == "" || w.printed[kind] {
			continue
		}
		w.printed[kind] = true
		bar.Finish()
		if d.line == 0 || doubtKind(kind) == undeletedRows || doubtKind(kind) == skippedTitle {
			w.app.Note("warning: %s", d.text)
		} else {
			w.app.Note("warning: line %d: %s", d.line, d.text)
		}
	}
}
