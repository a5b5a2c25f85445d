package relationshipcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// inspect reads the whole input before an import's first write, and refuses it if a line is invalid
// or doubtful. It reports every kind of doubt at once, because --as-is accepts them all.
func (in *savedInput) inspect(ctx context.Context, s *schema.Schema, check func(engine.Relationship) error) error {
	file, err := in.open()
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	bar := in.app.ByteProgress(in.size, "checking")
	defer bar.Finish()
	text := bufio.NewReaderSize(textfile.NewReader(&countedReader{Reader: file, bar: bar}), cli.MaxLine)
	if cli.StartsValidation(text) { // its reader takes the whole file, and refuses duplicates
		return nil
	}
	lines := &source{in: text, check: check, tuples: in.tuples}
	if err := lines.inspect(ctx, s, os.TempDir(), func(engine.Relationship) error { return nil }); err != nil {
		return err
	}
	in.warnings.print(&lines.found, bar) // there may be no second pass
	return nil
}

// inspect visits the relationships, and then refuses the doubts. It keeps temporary files in dir.
func (s *source) inspect(ctx context.Context, rules *schema.Schema, dir string, visit func(engine.Relationship) error) error {
	duplicates := newDuplicateFinder(rules, spool.Config{Dir: dir})
	defer duplicates.close()
	if !s.tuples || len(rules.Caveats()) > 0 { // without conditions, tuples cannot contradict each other
		s.duplicates = duplicates
	}
	for r, err := range s.relationships() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return errors.Join(err, s.found.explanation())
		}
		if err := visit(r); err != nil {
			return err
		}
	}
	contradictions, err := describeContradictions(ctx, duplicates)
	if err != nil {
		return err
	}
	return cli.RefuseDoubts(append(s.found.faults(), contradictions...))
}

func describeContradictions(ctx context.Context, duplicates *duplicateFinder) ([]string, error) {
	first, total, err := duplicates.contradictions(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		remedy := "free disk space"
		if duplicates.log.Dir == os.TempDir() {
			remedy = "set TMPDIR to a writable directory with free space"
		}
		return nil, fmt.Errorf("looking for contradictory lines: %w (%s, or pass --as-is)", err, remedy)
	}
	var texts []string
	for _, c := range first {
		fault := fmt.Sprintf("line %d repeats line %d", c.last, c.overridden)
		if c.last == c.overridden {
			fault = fmt.Sprintf("line %d repeats a relationship", c.last)
		}
		texts = append(texts, fmt.Sprintf("%s with a different caveat, context or expiration; keep only one, or the last would count: %s", fault, c.relationship))
	}
	if rest := total - len(first); rest > 0 {
		texts = append(texts, humanize.Count(rest, "more contradictory line")+" not shown")
	}
	return texts, nil
}
