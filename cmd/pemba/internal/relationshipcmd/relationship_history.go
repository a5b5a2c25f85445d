package relationshipcmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// historyPage is the number of changes in one request.
const historyPage = 1_000

// eventJSON is what a revision did to a relationship, as data.
type eventJSON struct {
	Revision     uint64              `json:"revision"`
	Operation    string              `json:"operation"` // created, replaced, deleted or expired
	Relationship backup.Relationship `json:"relationship"`
	Time         string              `json:"time,omitempty"` // missing: it is not known any more
	Actor        string              `json:"actor,omitempty"`
	Metadata     any                 `json:"metadata,omitempty"`
	attribution.Claim
}

func relationshipHistoryCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "history RESOURCE [RELATION [SUBJECT]]",
		Short: "List the changes of relationships, newest first",
		Long: `Lists the revisions that wrote or deleted relationships of a resource, with their time and
author, as far back as the history is retained.`,
		Example: "  pemba relationship history document:plan\n  pemba relationship history document:plan viewer user:ana",
		Args:    cli.RangeArgs(1, 3, "RESOURCE [RELATION [SUBJECT]]"),
		RunE: func(c *cobra.Command, args []string) error {
			req, err := historyRequest(args)
			if err != nil {
				return cli.Usagef("%w", err)
			}
			return a.WithReader(c.Context(), func(cl *cli.Client) error {
				out := a.List("revision", "operation", "relationship", "time", "actor", "on_behalf_of", "reason")
				since, err := printHistory(c.Context(), a, cl, req, out)
				err = errors.Join(err, out.Close())
				if err == nil && since != "" {
					a.Note("the history is complete since %s", since)
				}
				return err
			})
		},
	}
}

func historyRequest(args []string) (*consolev1.ReadHistoryRequest, error) {
	resource, err := engine.ParseObject(args[0])
	if err != nil {
		return nil, err
	}
	req := &consolev1.ReadHistoryRequest{
		Consistency: cli.ConsistencyAt(""), OptionalLimit: historyPage,
		Resource: &v1.ObjectReference{ObjectType: resource.Type, ObjectId: resource.ID},
	}
	if len(args) > 1 {
		req.OptionalRelation = args[1]
	}
	if len(args) > 2 {
		s, err := engine.ParseSubject(args[2])
		if err != nil {
			return nil, err
		}
		req.OptionalSubject = &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: s.Type, ObjectId: s.ID}, OptionalRelation: s.Relation}
	}
	return req, nil
}

// printHistory returns since when the history is whole.
func printHistory(ctx context.Context, a *cli.App, cl *cli.Client, req *consolev1.ReadHistoryRequest, out *cli.Printer) (since string, err error) {
	for {
		page, err := cl.Histories.ReadHistory(ctx, req)
		if err != nil {
			return "", err
		}
		for _, e := range page.GetEvents() {
			if err := out.Add(eventItem(e)); err != nil {
				return "", err
			}
		}
		if at := page.GetRetainedSince(); at != nil {
			since = at.AsTime().Format(time.RFC3339)
		}
		req.OptionalCursor = page.GetAfterResultCursor()
		if req.OptionalCursor == nil {
			return since, nil
		}
	}
}

func eventItem(e *consolev1.HistoryEvent) cli.Item {
	r := cli.RelationshipFrom(e.GetRelationship())
	d := eventJSON{
		Revision: e.GetRevision(), Operation: strings.ToLower(strings.TrimPrefix(e.GetOperation().String(), "OPERATION_")),
		Relationship: backup.RelationshipData(r), Actor: e.GetActor(),
	}
	if e.GetRecorded() {
		d.Time = e.GetTime().AsTime().Format(time.RFC3339)
	}
	if m := e.GetMetadata(); m != nil {
		metadata := m.AsMap()
		d.Metadata = metadata
		d.Claim = attribution.FromMetadata(metadata)
	}
	revision := strconv.FormatUint(d.Revision, 10)
	return cli.Item{
		Text:  fmt.Sprintf("%s  %-8s  %s", revision, d.Operation, cli.Words(r.String(), d.Time, cli.Author(d.Actor, d.Claim))),
		Cells: []string{revision, d.Operation, r.String(), d.Time, d.Actor, cli.TextCell(d.OnBehalfOf), cli.TextCell(d.Reason)}, Value: d,
	}
}
