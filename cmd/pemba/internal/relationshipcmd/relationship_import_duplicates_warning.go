package relationshipcmd

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// duplicatePatience is how long the end of an input waits for the warning. The server ends a
// stream that is idle for 30 s, so a longer search continues while the server works.
const duplicatePatience = 10 * time.Second

// duplicateWarning reports the contradictory lines of a command's input once, however often the
// input is read. A pass over the input can outlive its call, and even the command, so only the
// current one has any effect.
type duplicateWarning struct {
	ctx      context.Context
	app      *cli.App
	create   bool
	scratch  spool.Config
	patience time.Duration

	mu      sync.Mutex // also guards the finder of current
	current *duplicatePass
	done    bool
}

type duplicateWarningKey struct{}

// warnOfDuplicates makes a command's inputs report their contradictions. The caller must call close.
func warnOfDuplicates(c *cobra.Command, a *cli.App, create bool) *duplicateWarning {
	w := &duplicateWarning{ctx: c.Context(), app: a, create: create, scratch: spool.Config{Dir: os.TempDir()}, patience: duplicatePatience}
	c.SetContext(context.WithValue(c.Context(), duplicateWarningKey{}, w))
	return w
}

// duplicateWarningOf returns nil in a command that does not warn.
func duplicateWarningOf(ctx context.Context) *duplicateWarning {
	w, _ := ctx.Value(duplicateWarningKey{}).(*duplicateWarning)
	return w
}

// begin starts a pass, whose progress bar gives way to the warning. It returns nil if w is nil, or
// if an earlier pass was complete.
func (w *duplicateWarning) begin(s *schema.Schema, bar *cli.Progress) *duplicatePass {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.discardPass()
	if !w.done {
		w.current = &duplicatePass{warning: w, schema: s, finder: newDuplicateFinder(s, w.scratch), bar: bar}
	}
	return w.current
}

// close reports on an incomplete pass only for --create, which a duplicate stops before the end of
// a long input. Otherwise the line that counts would be unknown.
func (w *duplicateWarning) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.create && w.current != nil {
		w.report()
	}
	w.discardPass()
	w.done = true
}

func (w *duplicateWarning) discardPass() {
	if w.current != nil {
		w.current.finder.close()
		w.current = nil
	}
}

// report ends the current pass. Its failure is only a warning, because the import does not depend on it.
func (w *duplicateWarning) report() {
	first, total, err := w.current.finder.contradictions(w.ctx)
	if total > 0 || err != nil {
		w.current.bar.Finish()
	}
	w.discardPass()
	w.done = true
	if err != nil {
		if w.ctx.Err() == nil {
			w.app.Note("warning: the input was not checked for contradictory lines: %v (set TMPDIR to a writable directory with free space)", err)
		}
		return
	}
	for _, c := range first {
		w.app.Note("warning: %s", w.describe(c))
	}
	if rest := total - len(first); rest > 0 {
		w.app.Note("warning: %s not shown", humanize.Count(rest, "more contradictory line"))
	}
}

func (w *duplicateWarning) describe(c contradiction) string {
	fault := fmt.Sprintf("line %d repeats line %d", c.last, c.overridden)
	outcome := fmt.Sprintf("line %d counts", c.last)
	if c.last == c.overridden {
		fault = fmt.Sprintf("line %d repeats a relationship", c.last)
		outcome = "the last one counts"
	}
	if w.create {
		outcome = "--create refuses a relationship that exists, and otherwise " + outcome
	}
	return fmt.Sprintf("%s with a different caveat, context or expiration; %s: %s", fault, outcome, c.relationship)
}

// duplicatePass is one reading of the input. A nil pass does nothing.
type duplicatePass struct {
	warning *duplicateWarning
	schema  *schema.Schema
	finder  *duplicateFinder
	bar     *cli.Progress
}

// add takes the next line, which is valid in the schema.
func (p *duplicatePass) add(line int, r *engine.Relationship) {
	if p == nil || !allowsTrait(p.schema, r) {
		return
	}
	p.warning.mu.Lock()
	defer p.warning.mu.Unlock()
	if p.warning.current == p {
		p.finder.add(line, r)
	}
}

// end prints the warning, after the last line.
func (p *duplicatePass) end() {
	if p == nil {
		return
	}
	w := p.warning
	reported := make(chan struct{})
	w.mu.Lock() // before end returns, so that close waits for the report
	go func() {
		defer close(reported)
		defer w.mu.Unlock()
		if w.current == p {
			w.report()
		}
	}()
	select {
	case <-reported:
	case <-time.After(w.patience):
	}
}
