package relationshipcmd

import (
	"errors"
	"fmt"
	"sync"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// doubtKind is a sign of a faulty export. It can also be meant, so an import refuses it only
// without --as-is. A delete only warns, because it must not withhold a revocation.
type doubtKind int

const (
	undeletedRows doubtKind = iota
	skippedTitle            // only a warning, since checkTitle refuses whatever could be a relationship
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
			d.add(roundedID, "%s", objectid.DescribeRounded(id))
		}
	}
	for i := range d {
		if d[i].text != "" && d[i].line == 0 {
			d[i].line = line
		}
	}
}

func (d *doubts) describe(kind doubtKind) string {
	if d[kind].line == 0 || kind == undeletedRows || kind == skippedTitle {
		return d[kind].text
	}
	return fmt.Sprintf("line %d: %s", d[kind].line, d[kind].text)
}

// faults describes the doubts that stop an import.
func (d *doubts) faults() (texts []string) {
	for kind := range doubtKinds {
		if kind != skippedTitle && d[kind].text != "" {
			texts = append(texts, d.describe(kind))
		}
	}
	return texts
}

// explanation is for a pass that has ended at an invalid line, whose cause may be NULL.
func (d *doubts) explanation() error {
	if d[nullValue].text == "" {
		return nil
	}
	return errors.New(d.describe(nullValue))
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
		w.app.Note("warning: %s", found.describe(doubtKind(kind)))
	}
}
