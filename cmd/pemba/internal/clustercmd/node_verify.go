package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// verificationEvery is how often a pass that runs is looked at.
const verificationEvery = 200 * time.Millisecond

func nodeVerifyCommand(a *cli.App) *cobra.Command {
	var last bool
	c := &cobra.Command{
		Use:   "verify",
		Short: "Verify a node's data online",
		Long: `Verifies all data on the connected node: checksums, both indexes,
counters, the state hash, documents, chains and records, and its result against the other
members. It keeps serving, and throttles its reads (--verify-rate). Every node also does this once
a day (--verify-every). A node that finds corruption stops serving. Each member verifies only
its own data, so run this for each of them.

A stopped node's directory is verified by ` + "`pemba debug verify`" + `.

Exit codes: 0 the data is intact, 3 it is corrupt, 5 the run did not finish.`,
		Example: "  pemba node verify --endpoint node-2.example.com:50051\n  pemba node verify --last",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				r, err := cl.Nodes.Verify(c.Context(), &consolev1.VerifyRequest{})
				if err == nil && !last && r.GetDamage() == "" {
					r, err = awaitVerification(c.Context(), a, cl)
				}
				if err != nil {
					return err
				}
				return printVerification(a, r, last)
			})
		},
	}
	c.Flags().BoolVar(&last, "last", false, "show the result of the last run, without starting one")
	return c
}

// awaitVerification begins a pass and waits until one has ended.
func awaitVerification(ctx context.Context, a *cli.App, cl *cli.Client) (*consolev1.VerifyResponse, error) {
	first, err := cl.Nodes.Verify(ctx, &consolev1.VerifyRequest{Start: true})
	if err != nil {
		return nil, err
	}
	bar := a.Progress(-1, "verifying")
	defer bar.Finish()
	tick := time.NewTicker(verificationEvery)
	defer tick.Stop()
	for {
		r, err := cl.Nodes.Verify(ctx, &consolev1.VerifyRequest{OptionalNode: first.GetNode()})
		if err != nil || r.GetPasses() > first.GetPasses() {
			return r, err
		}
		bar.Set(int64(r.GetProgress()*100), 100)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// verificationJSON is what a server knows of its data.
type verificationJSON struct {
	Node          string `json:"node"`
	Whole         bool   `json:"whole"`
	Damage        string `json:"damage,omitempty"`
	Fault         string `json:"fault,omitempty"` // why the last pass did not come to its end
	Running       bool   `json:"running"`
	Finished      string `json:"finished,omitempty"` // the last pass that found everything whole
	Took          string `json:"took,omitempty"`
	Revision      uint64 `json:"revision,omitempty"`
	Relationships uint64 `json:"relationships"`
	StateHash     string `json:"stateHash,omitempty"`
	Every         string `json:"every"`
}

func printVerification(a *cli.App, r *consolev1.VerifyResponse, last bool) error {
	d := verificationJSON{
		Node: r.GetNode(), Whole: r.GetDamage() == "" && r.GetFinished() != nil, Damage: r.GetDamage(), Fault: r.GetFault(), Running: r.GetRunning(),
		Revision: r.GetRevision(), Relationships: r.GetRelationships(), StateHash: r.GetStateHash(), Every: "off",
	}
	if r.GetEvery() != nil {
		d.Every = r.GetEvery().AsDuration().String()
	}
	text := "node " + d.Node + " has not verified its data yet"
	if r.GetFinished() != nil {
		d.Finished = r.GetFinished().AsTime().Format(time.RFC3339)
		d.Took = r.GetTook().AsDuration().Round(time.Millisecond).String()
		text = fmt.Sprintf("no corruption found on node %s: %s at revision %d, state hash %s\nverified %s in %s", d.Node, humanize.Count(int(d.Relationships), "relationship"), d.Revision, d.StateHash, d.Finished, d.Took)
	}
	if d.Damage != "" {
		text = fmt.Sprintf("node %s is DAMAGED and refuses requests: replace it, and keep its data directory\n%s", d.Node, d.Damage)
	}
	err := a.One([]string{"node", "whole", "damage", "finished", "revision", "relationships", "state_hash"}, cli.Item{
		Text:  text,
		Cells: []string{d.Node, fmt.Sprint(d.Whole), d.Damage, d.Finished, fmt.Sprint(d.Revision), fmt.Sprint(d.Relationships), d.StateHash},
		Value: d,
	})
	switch {
	case err != nil:
		return err
	case d.Damage != "":
		return cli.ErrNegative
	case d.Fault != "" && !last:
		return &cli.CodedError{Code: cli.ExitUnavailable, Err: errors.New("the verification did not finish: " + d.Fault)}
	}
	return nil
}
