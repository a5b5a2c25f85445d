package cli

import (
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/store"
)

// Exit codes, for scripts.
const (
	ExitOK          = 0
	ExitFailure     = 1 // it went wrong: a file, the disk, a fault of ours
	ExitUsage       = 2 // the command line makes no sense
	ExitNegative    = 3 // decided, and the answer is no: no permission, validation failed, schemas differ
	ExitRefused     = 4 // the rules forbid it: the schema, a constraint, a limit, an old revision
	ExitUnavailable = 5 // not now: the store is in use, the server cannot be reached
	ExitConflict    = 6 // the data is not what the caller took it for: it exists already, a precondition failed
)

// App is what all commands share.
type App struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	NewNodeServer NewNodeServer // needed by commands that start a Node

	Root    *cobra.Command // has the flags of all commands
	Running *cobra.Command // the one that was called

	Format   string // -o
	Endpoint string // --endpoint
	Context  string // --context
	Token    string // --token
	Insecure bool   // --insecure
	CA       string // --ca
	Cert     string // --cert
	Key      string // --key

	DataDir   string // --data-dir
	CacheSize string // --cache-size

	Retention          time.Duration // --retention
	RetentionRevisions uint64        // --retention-revisions

	Thresholds *thresholds.Set // nil except in tests
}

// declareFlags declares the flags of all commands.
func (a *App) declareFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	a.Root = root
	flags.StringVarP(&a.Format, "output", "o", "auto", "output format: auto, table, json, jsonl, yaml or csv")
	flags.StringVar(&a.Endpoint, "endpoint", "", "server address as HOST:PORT, or a comma-separated list of cluster members for failover (or PEMBA_ENDPOINT)")
	flags.StringVar(&a.Context, "context", "", "context to use instead of the current one")
	flags.StringVar(&a.Token, "token", "", "token for the server (or PEMBA_TOKEN)")
	flags.BoolVar(&a.Insecure, "insecure", false, "connect in plain text, without TLS (or PEMBA_INSECURE)")
	flags.StringVar(&a.CA, "ca", "", "PEM file of the CA that signed the server's certificate (or PEMBA_CA)")
	flags.StringVar(&a.Cert, "cert", "", "PEM file of the client certificate, for mutual TLS (or PEMBA_CERT)")
	flags.StringVar(&a.Key, "key", "", "PEM file of the private key for --cert (or PEMBA_KEY)")
	flags.StringVar(&a.DataDir, "data-dir", "", "data directory to open directly, without a server (or PEMBA_DATA_DIR)")
	flags.StringVar(&a.CacheSize, "cache-size", os.Getenv("PEMBA_CACHE_SIZE"), "memory for unmerged changes to the graph index, at least 16MiB, or 0 to disable the index; cached results take another quarter of it, from 16MiB to 64MiB (default: a quarter of the memory, and at most a third of --memory-limit)")
	flags.DurationVar(&a.Retention, "retention", store.DefaultRetention, "how long a revision stays readable; if omitted, a data directory keeps its recorded setting, a new store with --portal gets 90d, and any other in memory 24h")
	flags.Uint64Var(&a.RetentionRevisions, "retention-revisions", 5_000_000, "maximum number of retained revisions; if omitted, a data directory keeps its recorded setting, and a new store with --portal gets 50000000")
}

// Group is a command that only holds others: without one of them it is a wrong
// command line, not a success that printed help.
func Group(use, short, long string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Long: long}
	c.AddCommand(commands...)
	demandCommand(c)
	return c
}

// demandCommand makes a wrong command line of a group without one of its
// commands.
func demandCommand(c *cobra.Command) {
	c.SuggestionsMinimumDistance = 2
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return Needs(c, "a command")
		}
		return unknownCommand(c, args[0])
	}
}

// SetRoot gives the root command the flags and checks that all commands share.
func (a *App) SetRoot(root *cobra.Command) {
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(flagError)
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		demandCommand(completion) // cobra's own only prints help
	}
	a.declareFlags(root)
	a.versionFlag(root)
	extendDurations(root)
	redactHelp(root)
	shortenSwitches(root)
	Complete(root, "output", formats...)
	completeFrom(root, "context", CompleteContexts)
	root.PersistentPreRunE = func(c *cobra.Command, args []string) error {
		if err := checkEmpty(c, args); err != nil {
			return err
		}
		if err := c.ValidateFlagGroups(); err != nil {
			return Usagef("%w", err)
		}
		a.Running = c
		return a.checkFormat(c)
	}
}
