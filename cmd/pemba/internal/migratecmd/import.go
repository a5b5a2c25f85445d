package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

func ImportCommands(a *cli.App) *cobra.Command {
	return cli.Group("import", "Migrate from SpiceDB or OpenFGA", `Copies another engine's data, verifies the copy, and follows the changes until the cutover.
Nothing is written to the source. To add relationships from a file, see pemba relationship import.`,
		importSpiceDBCommand(a), importOpenFGACommand(a))
}

// migrationFlags are the flags that the imports from all engines have.
type migrationFlags struct {
	follow   bool
	interval time.Duration
	verify   int

	discardThrough uint64
}

func (f *migrationFlags) declare(c *cobra.Command) {
	c.Flags().BoolVar(&f.follow, "follow", false, "after the copy, apply the source's changes until interrupted")
	c.Flags().DurationVar(&f.interval, "interval", time.Second, "how often --follow applies changes")
	c.Flags().IntVar(&f.verify, "verify", 1000, "number of sample checks to run on both sides after the data is compared; 0 disables verification")
}

// declareDiscard adds the flag of the commands that write to Pemba.
func (f *migrationFlags) declareDiscard(c *cobra.Command) {
	c.Flags().Uint64Var(&f.discardThrough, "discard-through", 0, "with --replace, undo what clients have written since the last import, up to the revision that the refusal names")
}

func (f *migrationFlags) checkDiscard(replace bool) error {
	if f.discardThrough != 0 && (!replace || f.follow) {
		return cli.Usagef("--discard-through requires --replace, and is for a single run without --follow")
	}
	return nil
}

// check refuses what does not go together. server is the value of the flag that names a
// running source.
func (f *migrationFlags) check(c *cobra.Command, files []string, flag, server string) error {
	switch {
	case len(files) == 0 && server == "", len(files) > 0 && c.Flags().Changed(flag):
		return cli.Needs(c, "either FILE or --"+flag)
	case len(files) > 0 && f.follow:
		return cli.Usagef("--follow needs a running source (--%s), not a file", flag)
	case len(files) > 0 && files[0] == cli.StdinName:
		return cli.Usagef("%s cannot read stdin: save the input as a file", cli.Verb(c))
	case f.verify < 0 || f.verify > mostVerified:
		return cli.Usagef("--verify %d: must be between 0 and %d", f.verify, mostVerified)
	case f.interval <= 0:
		return cli.Usagef("--interval %v: must be above 0", f.interval)
	}
	return nil
}

// mostVerified bounds --verify, because the checks are held in memory.
const mostVerified = 1_000_000

// migrationError adds the exit code or the next step to the error of an import.
func migrationError(err error) error {
	switch {
	case cli.Is[*migrate.ConflictError](err):
		return &cli.CodedError{Code: cli.ExitConflict, Err: err}
	case errors.Is(err, context.Canceled):
		return &cli.CodedError{Code: cli.ExitFailure, Err: errors.New("interrupted; the same command continues the import")}
	}
	return err
}

// followed returns the result of following: to interrupt it is the way to end it.
func followed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// verdictText describes a comparison; stored is what Pemba has, such as "5 tuples".
func verdictText(v *migrate.Verdict, stored string) string {
	if v == nil {
		return "not verified"
	}
	text := "verified: " + stored
	if !v.Same() {
		text = fmt.Sprintf("DIFFERENT: %s, %d only at the source, %d only in Pemba; different answers to %d of %s",
			stored, v.Missing, v.Surplus, v.Different, humanize.Count(v.Checks, "check"))
	} else if v.Checks > 0 {
		text += fmt.Sprintf(", %s (%d allowed)", humanize.Count(v.Checks, "check"), v.Allowed)
	}
	if v.Unanswered > 0 {
		text += fmt.Sprintf("; the source had no answer to %d more", v.Unanswered)
	}
	for _, example := range v.Examples {
		text += "\n" + cli.Indent(example, "  ")
	}
	return text
}

// verdictCell is a comparison in one word, for tables.
func verdictCell(v *migrate.Verdict) string {
	switch {
	case v == nil:
		return "unverified"
	case v.Same():
		return "same"
	}
	return "different"
}

// migrationLogEvery is how often progress is printed where stderr is not a terminal.
const migrationLogEvery = 10 * time.Second

// migrationReporter shows the progress of an import: on a terminal in one line that
// changes, elsewhere as a log.
type migrationReporter struct {
	app      *cli.App
	terminal bool

	mu    sync.Mutex
	done  map[string]int
	shown time.Time
	width int // of the line of progress on the terminal
}

func newMigrationReporter(a *cli.App) *migrationReporter {
	return &migrationReporter{app: a, terminal: cli.IsTerminal(a.Stderr), done: map[string]int{}, shown: time.Now()}
}

// Note implements migrate.Reporter.
func (r *migrationReporter) Note(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.draw("")
	r.app.Note(format, args...)
}

// Progress implements migrate.Reporter.
func (r *migrationReporter) Progress(what string, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done[what] += n
	switch since := time.Since(r.shown); {
	case r.terminal && since >= cli.ProgressEvery:
		r.draw(fmt.Sprintf("%s: %d", what, r.done[what]))
	case since >= migrationLogEvery:
		r.app.Note("%s: %d", what, r.done[what])
	default:
		return
	}
	r.shown = time.Now()
}

// finish removes the line of progress, and counts from 0 again.
func (r *migrationReporter) finish() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.draw("")
	clear(r.done)
}

func (r *migrationReporter) draw(line string) {
	if r.width > 0 || line != "" {
		_, _ = fmt.Fprintf(r.app.Stderr, "%-*s\r", r.width, line) // not a reason to stop
	}
	r.width = len(line)
}
