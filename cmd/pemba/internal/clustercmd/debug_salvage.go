package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

const schemaSuffix = ".schema"

func salvageCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "salvage --data-dir DIR FILE",
		Short: "Read the relationships and the schema from a damaged directory",
		Long: `Reads what is left in the directory of a stopped node, and changes nothing in it. It writes
the newest relationships to FILE, for ` + "`pemba relationship import`" + `, and the schema to
FILE.schema. Documents, audit logs and OpenFGA stores are left out. For sorting, TMPDIR needs
about 150 bytes for each relationship and retained change, more with long ids or contexts, and
room for the documents.

Each relationship is stored in two indexes, and those that differ are listed at the top of FILE.
If one index matches the state hash, it decides. Otherwise their lines begin with "?", and an
import refuses the file until you have corrected or deleted them.

Exit codes: 0 no damage was found, 3 the files were written but need review, 5 the directory is
in use.`,
		Example: "  pemba debug salvage --data-dir damaged salvaged.txt",
		Args:    cli.ExactArgs(1, "FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			dir, err := a.Directory("debug salvage reads the directory of a stopped node")
			if err != nil {
				return err
			}
			return salvage(c.Context(), a, dir, args[0])
		},
	}
}

// salvagedJSON is the report of a salvage.
type salvagedJSON struct {
	Revision      string   `json:"revision"`
	Intact        bool     `json:"intact"`
	MatchesHash   bool     `json:"matchesHash"`
	Relationships int64    `json:"relationships"`
	Disputed      int64    `json:"disputed"`  // relationships and tuples on which the indexes disagree
	Undecided     int64    `json:"undecided"` // lines that begin with "?"
	Documents     int64    `json:"documents"` // left out
	Tuples        int64    `json:"tuples"`    // left out
	Schema        string   `json:"schema"`    // the name of its file; "" if none was found
	Types         []string `json:"types"`     // that can have relationships
	Faults        []string `json:"faults"`
}

func salvage(ctx context.Context, a *cli.App, dir, name string) error {
	if err := checkSalvageTarget(dir, name); err != nil {
		return err
	}
	var report *salvagedJSON
	err := backup.Whole(name, func(w io.Writer) error {
		found, err := store.Salvage(ctx, dir, w)
		if err != nil {
			return err
		}
		report = newSalvageReport(found, laterWrites(dir, found.Revision))
		if found.Schema != "" {
			report.Schema = name + schemaSuffix
			if err := durable.WriteFile(report.Schema, []byte(found.Schema)); err != nil {
				return err
			}
		}
		// The file outlives the terminal, and must not look complete by itself.
		_, err = fmt.Fprintln(w, "// "+strings.ReplaceAll(report.text(), "\n", "\n// "))
		return err
	})
	if err != nil {
		return err
	}
	err = a.One([]string{"revision", "intact", "matches_hash", "relationships", "disputed", "undecided"}, cli.Item{
		Text:  report.text(),
		Cells: []string{report.Revision, fmt.Sprint(report.Intact), fmt.Sprint(report.MatchesHash), fmt.Sprint(report.Relationships), fmt.Sprint(report.Disputed), fmt.Sprint(report.Undecided)},
		Value: report,
	})
	if err == nil && !report.Intact {
		return cli.ErrNegative
	}
	return err
}

// checkSalvageTarget refuses a file in the directory, which must not change, and which a restore
// replaces.
func checkSalvageTarget(dir, name string) error {
	if cli.IsStream(name) {
		return cli.Usagef("%s is not a regular file: specify one, because the schema is written beside it", name)
	}
	damaged, err := os.Stat(dir)
	if err != nil {
		return err
	}
	target, err := durable.FollowLinks(name)
	if err != nil {
		return err
	}
	// The system resolves "..", so that links in the path are followed.
	parent, _ := filepath.Split(target)
	var below os.FileInfo
	for parent += "."; ; parent += "/.." {
		info, err := os.Stat(parent)
		switch {
		case err != nil && below == nil:
			return err
		case err != nil, os.SameFile(info, below):
			return nil
		case os.SameFile(info, damaged):
			return cli.Usagef("%s is in the data directory: specify a file outside %s", name, dir)
		}
		below = info
	}
}

// laterWrites returns why the store may lack acknowledged writes, or "". The log does not say which
// of its writes were refused.
func laterWrites(dir string, newest store.Revision) string {
	writes := 0
	for e, err := range replica.ReadLog(dir, uint64(newest)+1) {
		if err == nil {
			err = e.Err
		}
		if damage, ok := errors.AsType[*replica.DamagedLogError](err); ok {
			err = fmt.Errorf("%s is damaged: %s", damage.File, damage.Msg) // without the advice for a start
		}
		if err != nil {
			return fmt.Sprintf("writes after revision %d may be missing: %v", newest, err)
		}
		if e.Kind == "transaction" || e.Kind == "import" {
			writes++
		}
	}
	if writes == 0 {
		return ""
	}
	return fmt.Sprintf("the log has %s after revision %d, refused or lost: see `pemba debug log --data-dir %s --from %d`", humanize.Count(writes, "write"), newest, dir, newest+1)
}

func newSalvageReport(found *store.Salvaged, later string) *salvagedJSON {
	r := &salvagedJSON{
		Revision: fmt.Sprint(found.Revision), MatchesHash: found.Matches, Relationships: found.Relationships,
		Disputed: found.Disputed, Undecided: found.Undecided, Documents: found.Documents, Tuples: found.Tuples,
		Types: []string{}, Faults: append([]string{}, found.Faults...),
	}
	if later != "" {
		r.Faults = append(r.Faults, later)
	}
	s, err := schema.Compile(found.Schema, schema.Options{Caveats: caveat.New()})
	if err != nil {
		r.Faults = append(r.Faults, fmt.Sprintf("the schema does not compile: %.200q", err))
	} else {
		for _, relation := range s.Relations() {
			if len(relation.Allowed) > 0 {
				r.Types = append(r.Types, relation.Type.Name)
			}
		}
		slices.Sort(r.Types)
		r.Types = slices.Compact(r.Types)
	}
	r.Intact = r.MatchesHash && r.Disputed+r.Undecided == 0 && len(r.Faults) == 0
	return r
}

func (r *salvagedJSON) text() string {
	var lines []string
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	verdict := "no damage found"
	if !r.Intact {
		verdict = "REVIEW NEEDED"
	}
	say("%s: salvaged %s at revision %s", verdict, humanize.Count(int(r.Relationships), "relationship"), r.Revision)
	if r.MatchesHash {
		say("the result matches the state hash of that revision")
	} else {
		say("the result DOES NOT MATCH the state hash: grants, bans and deletions may be missing, and the schema may be wrong")
	}
	if r.Disputed > 0 {
		say("the two indexes disagree on %s: see the top of the file", humanize.Count(int(r.Disputed), "relationship"))
	}
	if r.Undecided > 0 {
		say(`correct or delete the %s marked with "?"`, humanize.Count(int(r.Undecided), "line"))
	}
	for _, fault := range r.Faults {
		say("fault: %s", fault)
	}
	if r.Schema == "" {
		say("no schema was found")
	} else {
		say("schema: %s", r.Schema)
	}
	if len(r.Types) > 0 {
		say("filters for the import: --replace %s", strings.Join(r.Types, " --replace "))
	}
	say("left out: %s and %s", humanize.Count(int(r.Documents), "document"), humanize.Count(int(r.Tuples), "OpenFGA tuple"))
	return strings.Join(lines, "\n")
}
