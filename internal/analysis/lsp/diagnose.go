package lsp

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// diagnose sends the problems of changed files to the editor, until ctx ends. If a
// file changes several times, only its newest text is checked.
func (s *server) diagnose(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
		}
		if s.publish(ctx) != nil {
			return
		}
	}
}

// publish checks the waiting files. An edit interrupts it, so that a long proof never delays the next text.
func (s *server) publish(ctx context.Context) error {
	untilEdit, interrupt := context.WithCancel(ctx)
	defer interrupt()
	for uri, d := range s.taken(interrupt) {
		found := map[string]any{"uri": uri, "diagnostics": []diagnostic{}}
		if d != nil && untilEdit.Err() == nil {
			found["version"] = d.version
			found["diagnostics"] = s.problems(untilEdit, d)
		}
		if untilEdit.Err() != nil { // the edit has signaled s.changed
			s.mu.Lock()
			s.waiting[uri] = true
			s.mu.Unlock()
			continue
		}
		if err := s.conn.Notify(ctx, "textDocument/publishDiagnostics", found); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// taken returns the files to check, until the next edit calls interrupt. The document of a closed file is nil.
func (s *server) taken(interrupt context.CancelFunc) map[string]*document {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupt = interrupt
	all := map[string]*document{}
	for uri := range s.waiting {
		all[uri] = s.open[uri]
	}
	clear(s.waiting)
	return all
}

// mostProblems is the largest number of problems for one file.
const mostProblems = 500

func (s *server) problems(ctx context.Context, d *document) []diagnostic {
	out := []diagnostic{}
	add := func(at span, severity int, code, msg, fix string) {
		if len(out) < mostProblems {
			out = append(out, diagnostic{at, severity, code, "pemba", msg, fix})
		}
	}
	say := func(severity int, at validationfile.Place, msg string, marked func(from position) span) {
		if at.File != d.path { // another file that this one refers to
			add(d.word(position{}), severity, "", at.String()+": "+msg, "")
			return
		}
		add(marked(d.character(max(at.Line, 1)-1, max(at.Column, 1)-1)), severity, "", msg, "")
	}
	if d.hasModel() {
		for _, p := range modelProblems(ctx, d) {
			say(severityError, p.At, p.Msg, d.line)
		}
		return out
	}
	ending := strings.ToLower(filepath.Ext(d.path))
	if !d.suite && ending != ".txt" && ending != ".csv" {
		compiled, err := s.config.NewSuite(d.path).CompileSchema(d.path, d.text)
		faults := syntax.ErrorList(nil)
		severity := severityError
		switch {
		case err == nil:
			faults = compiled.Warnings()
			severity = severityWarning
		case !errors.As(err, &faults):
			add(span{}, severityError, "", err.Error(), "")
		}
		for _, e := range faults {
			add(d.word(d.at(e.Pos)), severity, e.Code, e.Msg, e.Fix)
		}
		if err != nil {
			return out
		}
		for _, r := range unproved(ctx, property.Of(compiled)) {
			e := r.Error()
			add(d.line(d.at(e.Pos)), severityError, "", e.Msg, "")
		}
		return out
	}
	if !d.suite {
		return out
	}
	u := s.config.NewSuite(d.path)
	u.ReadValidation([]byte(d.text))
	for _, p := range u.Errors {
		say(severityError, p.At, p.Msg, d.word)
	}
	for _, p := range u.Warnings {
		say(severityWarning, p.At, p.Msg, d.word)
	}
	if len(u.Errors) > 0 {
		return out
	}
	if u.Schema != nil {
		for _, r := range unproved(ctx, property.Of(u.Schema)) {
			e := r.Error()
			say(severityError, u.SchemaPlace(e.Pos.Line, e.Pos.Column), e.Msg, d.line)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, runTime)
	defer cancel()
	for o, err := range u.Run(ctx, u.Engine(time.Now())) {
		if err != nil {
			return out // stop after runTime, because the user is waiting
		}
		if o.Failure != "" {
			say(severityError, o.At, o.Failure, d.line)
		}
	}
	return out
}

// unproved returns the results that fail, or none if ctx has ended.
func unproved(ctx context.Context, m *property.Model) []*property.Result {
	failed, _ := m.Failures(ctx)
	return failed
}

// runTime limits the time for the assertions of a file.
const runTime = 2 * time.Second
