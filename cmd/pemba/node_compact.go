package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

func nodeCompactCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "compact",
		Aliases: []string{"defrag"},
		Short:   "Reclaim the disk space of deleted data",
		Long: `Has the node that you connect to rewrite its database without the history that is older than
its --retention. It keeps serving, and needs free space for a copy of what remains. Every node
also does this automatically when enough has been deleted. Each member compacts only its own
data, so run this for each of them.

Exit codes: 0 done, 5 the compaction did not finish.`,
		Example: "  pemba node compact --endpoint node-2.example.com:50051",
		Args:    exactly(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.withClient(c.Context(), func(cl *client) error {
				r, err := a.awaitCompaction(c.Context(), cl)
				if err != nil {
					return err
				}
				return a.nodeAnswer(r, fmt.Sprintf("node %s compacted its database from %s to %s; history from revision %d on is retained",
					r.GetNode(), sizeText(r.GetBytesBefore()), sizeText(r.GetBytesAfter()), r.GetOldestRevision()))
			})
		},
	}
}

// awaitCompaction starts a compaction and waits for its end.
func (a *app) awaitCompaction(ctx context.Context, cl *client) (*consolev1.CompactResponse, error) {
	bar := a.progress(-1, "compacting")
	defer bar.finish()
	r, err := cl.nodes.Compact(ctx, &consolev1.CompactRequest{Start: true})
	for pause := 300 * time.Millisecond; err == nil && r.GetRunning(); pause = min(pause*3/2, 5*time.Second) { // the node logs each call
		if err = migrate.Pause(ctx, pause); err == nil {
			r, err = cl.nodes.Compact(ctx, &consolev1.CompactRequest{OptionalNode: r.GetNode()})
		}
	}
	switch {
	case err != nil:
		return nil, err
	case r.GetRuns() == 0:
		return nil, &coded{exitUnavailable, errors.New("the compaction did not finish: the node was restarted")}
	case r.GetError() != "":
		return nil, &coded{exitUnavailable, errors.New("the compaction did not finish: " + r.GetError())}
	}
	return r, nil
}
