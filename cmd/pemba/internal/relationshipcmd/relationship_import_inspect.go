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
	duplicates := newDuplicateFinder(s, spool.Config{Dir: os.TempDir()})
	defer duplicates.close()
	lines := &source{in: text, check: check, duplicates: duplicates, tuples: in.tuples}
	for _, err := range lines.relationships() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return errors.Join(err, lines.found.explanation())
		}
	}
	contradictions, err := describeContradictions(ctx, duplicates)
	if err != nil {
		return err
	}
	if err := cli.RefuseDoubts(append(lines.found.faults(), contradictions...)); err != nil {
		return err
	}
	in.warnings.print(&lines.found, bar) // there may be no second pass
	return nil
}

func describeContradictions(ctx context.Context, duplicates *duplicateFinder) ([]string, error) {
	first, total, err := duplicates.contradictions(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("looking for contradictory lines: %w (set TMPDIR to a writable directory with free space, or pass --as-is)", err)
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
