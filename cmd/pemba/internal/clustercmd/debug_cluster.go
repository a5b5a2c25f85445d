package clustercmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/replica"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// hashesJSON are the hashes of all members.
type hashesJSON struct {
	Differ bool       `json:"differ"`
	Hashes []hashJSON `json:"hashes"`
}

// hashJSON is the hash of one member.
type hashJSON struct {
	Member   string `json:"member"`
	Revision string `json:"revision"`
	Hash     string `json:"hash,omitempty"`
	Reason   string `json:"reason,omitempty"` // why there is none
}

func stateHashCommand(a *cli.App) *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:   "state-hash",
		Short: "Compare the state hashes of the members",
		Long: `Prints each member's hash of everything that is stored at one revision. Members with the
same data have the same hash.

Exit codes: 0 the hashes are equal, 3 they differ, 5 a member returned no hash.`,
		Example: "  pemba debug state-hash",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			m, err := timeparse.Parse(at)
			if err != nil && c.Flags().Changed("revision") {
				return cli.Usagef("--revision %q: %w; omit it for the latest revision that all members have", at, err)
			}
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				rev := m.Revision
				if rev == 0 {
					resolved, err := cl.Resolve(c.Context(), "--revision", at)
					if err != nil {
						return err
					}
					rev = resolved.GetRevision()
				}
				r, err := cl.Clusters.StateHash(c.Context(), &pembav1.StateHashRequest{OptionalRevision: rev})
				if err != nil {
					return err
				}
				return printHashes(a, r)
			})
		},
	}
	c.Flags().StringVar(&at, "revision", "", "revision of a write at which to compare: "+cli.RevisionForms+" (default: the newest that all members have)")
	return c
}

func printHashes(a *cli.App, r *pembav1.StateHashResponse) error {
	d := hashesJSON{Differ: r.GetDiffer(), Hashes: []hashJSON{}}
	missing := 0
	for _, h := range r.GetHashes() {
		d.Hashes = append(d.Hashes, hashJSON{h.GetId(), fmt.Sprint(h.GetRevision()), h.GetHash(), h.GetReason()})
		if h.GetHash() == "" {
			missing++
		}
	}
	if err := printHashData(a, d); err != nil {
		return err
	}
	switch {
	case d.Differ:
		a.Note("the members hold different states: keep every data directory, because the majority may be the side that lacks writes. Compare `pemba relationship export` of each member before you replace one")
		return cli.ErrNegative
	case missing > 0:
		return &cli.CodedError{Code: cli.ExitUnavailable, Err: fmt.Errorf("%s returned no hash", humanize.Count(missing, "member"))}
	}
	return nil
}

func printHashData(a *cli.App, d hashesJSON) error {
	if a.Format == "json" || a.Format == "yaml" || a.Format == "jsonl" {
		return a.One(nil, cli.Item{Value: d})
	}
	out := a.List("member", "revision", "hash", "reason")
	for _, h := range d.Hashes {
		text := h.Member + " " + h.Revision + " " + h.Hash
		if h.Hash == "" {
			text += "no hash: " + h.Reason
		}
		if err := out.Add(cli.Item{Text: text, Cells: []string{h.Member, h.Revision, h.Hash, h.Reason}}); err != nil {
			return err
		}
	}
	return out.Close()
}

// entryJSON is an entry of a log.
type entryJSON struct {
	Index uint64   `json:"index"`
	Term  uint64   `json:"term"`
	Kind  string   `json:"kind"`
	Time  string   `json:"time,omitempty"`
	Actor string   `json:"actor,omitempty"`
	Bytes int      `json:"bytes"`
	Does  []string `json:"does,omitempty"`
	Error string   `json:"error,omitempty"` // why it cannot be read
}

// mostDone bounds what is printed of one entry for people.
const mostDone = 3

func logCommand(a *cli.App) *cobra.Command {
	var from uint64
	var limit int
	c := &cobra.Command{
		Use:   "log --data-dir DIR",
		Short: "Print the Raft log of a stopped node",
		Long: `Prints the log of a stopped node: the entries since the last snapshot of the log, and some
before it. It changes nothing. Text output abbreviates each entry; -o json prints all changes.

Exit codes: 0 done, 1 there are entries that this version cannot read.`,
		Example: "  pemba debug log --data-dir /var/lib/pemba --from 120000 --limit 20",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			dir, err := a.Directory("debug log reads the directory of a stopped node")
			if err != nil {
				return err
			}
			if limit < 0 {
				return cli.Usagef("--limit %d: must not be negative", limit)
			}
			return printLog(a, dir, from, limit)
		},
	}
	c.Flags().Uint64Var(&from, "from", 0, "index of the first entry to print")
	c.Flags().IntVar(&limit, "limit", 0, "number of entries to print (default: all)")
	return c
}

func printLog(a *cli.App, dir string, from uint64, limit int) error {
	out := a.List("index", "term", "kind", "time", "actor", "bytes", "does")
	n, unknown := 0, 0
	for e, err := range replica.ReadLog(dir, from) {
		if err != nil {
			return err
		}
		if e.Err != nil {
			unknown++
		}
		if err := out.Add(entryItem(e)); err != nil {
			return err
		}
		n++
		if n == limit {
			break
		}
	}
	if err := out.Close(); err != nil {
		return err
	}
	if n == 0 {
		return noteNone(a, dir, from)
	}
	if unknown > 0 {
		return fmt.Errorf("%d of %d entries cannot be read by this version", unknown, n)
	}
	return nil
}

// noteNone says why no entry of a log was printed.
func noteNone(a *cli.App, dir string, from uint64) error {
	i, err := replica.Inspect(dir)
	switch {
	case err != nil:
		return err
	case i.First == 0:
		a.Note("the log in %s has no entries", dir)
	default:
		a.Note("the log in %s has no entries from index %d: its entries are %d to %d", dir, from, i.First, i.Last)
	}
	return nil
}

func entryItem(e replica.Entry) cli.Item {
	d := entryJSON{Index: e.Index, Term: e.Term, Kind: e.Kind, Actor: e.Actor, Bytes: e.Bytes, Does: e.Does}
	if !e.Time.IsZero() {
		d.Time = e.Time.Format(time.RFC3339Nano)
	}
	does := strings.Join(e.Does[:min(len(e.Does), mostDone)], "; ")
	if more := len(e.Does) - mostDone; more > 0 {
		does += fmt.Sprintf("; and %d more", more)
	}
	if e.Err != nil {
		d.Error = e.Err.Error()
		does = d.Error
	}
	text := fmt.Sprintf("%d/%d %s", e.Index, e.Term, e.Kind)
	for _, part := range []string{d.Time, e.Actor, does} {
		if part != "" {
			text += " " + part
		}
	}
	return cli.Item{
		Text:  text,
		Cells: []string{fmt.Sprint(e.Index), fmt.Sprint(e.Term), e.Kind, d.Time, e.Actor, fmt.Sprint(e.Bytes), does},
		Value: d,
	}
}
