package relationshipcmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// eventJSON is what a revision did to a relationship, as data.
type eventJSON struct {
	Revision     uint64              `json:"revision"`
	Operation    string              `json:"operation"` // created, replaced, deleted or expired
	Relationship backup.Relationship `json:"relationship"`
	Time         string              `json:"time"`
	Actor        string              `json:"actor,omitempty"`
	Metadata     map[string]any      `json:"metadata,omitempty"`
	attribution.Claim
}

func relationshipHistoryCommand(a *cli.App) *cobra.Command {
	l := &changeList{
		kinds:   []string{"created", "replaced", "deleted", "expired", "all"},
		columns: []string{"revision", "operation", "relationship", "time", "actor", "on_behalf_of", "reason"},
		kind:    "all",
	}
	l.request.Examples = changesPage
	l.print = l.printEvents
	return l.command(a, &cobra.Command{
		Use:   "history",
		Short: "List the changes of relationships, newest first",
		Long: `Lists each write, delete and expiration of the matching relationships, with its time and author,
as far back as the history is retained. It has the filters of "pemba relationship changes".`,
		Example: "  pemba relationship history document:plan\n  pemba relationship history document:plan viewer user:ana\n" +
			"  pemba relationship history @user:ana --kind deleted --store docs",
	})
}

// printEvents prints all matching updates of a revision, of which r has the first page.
func (l *changeList) printEvents(ctx context.Context, r *pembav1.RevisionChanges) error {
	rest := proto.CloneOf(&l.request)
	rest.ToRevision = r.Revision
	rest.Limit = 1
	rest.Kind = pembav1.ListChangesRequest_KIND_ALL // a server that would ignore SkipExamples refuses it
	for updates := r.Examples; ; {
		for _, u := range updates {
			operation := eventOperation(r, u)
			if l.request.Kind != pembav1.ListChangesRequest_KIND_ALL && !strings.EqualFold(l.kind, operation) {
				continue
			}
			if err := l.out.Add(eventItem(r, operation, u)); err != nil {
				return err
			}
		}
		rest.SkipExamples += uint64(len(updates))
		if rest.SkipExamples >= r.Created+r.Replaced+r.Deleted {
			return nil
		}
		page, err := l.page(ctx, rest)
		if err != nil {
			return err
		}
		if len(page.Changes) == 0 || page.Changes[0].Revision != r.Revision || len(page.Changes[0].Examples) == 0 {
			return cli.Refusedf("revision %d left the retention while it was listed, so the list is incomplete", r.Revision)
		}
		updates = page.Changes[0].Examples
	}
}

func eventOperation(r *pembav1.RevisionChanges, u *v1.RelationshipUpdate) string {
	switch {
	case u.Operation == v1.RelationshipUpdate_OPERATION_CREATE:
		return "created"
	case u.Operation == v1.RelationshipUpdate_OPERATION_TOUCH:
		return "replaced"
	case r.Expiry:
		return "expired"
	}
	return "deleted"
}

func eventItem(r *pembav1.RevisionChanges, operation string, u *v1.RelationshipUpdate) cli.Item {
	changed := cli.RelationshipFrom(u.GetRelationship())
	d := eventJSON{
		Revision: r.Revision, Operation: operation, Relationship: backup.RelationshipData(changed),
		Time: r.Time.AsTime().Format(time.RFC3339), Actor: r.Actor, Metadata: r.Metadata.AsMap(),
	}
	d.Claim = attribution.FromMetadata(d.Metadata)
	revision := strconv.FormatUint(d.Revision, 10)
	return cli.Item{
		Text:  fmt.Sprintf("%s  %-8s  %s", revision, operation, cli.Words(changed.String(), d.Time, cli.Author(d.Actor, d.Claim))),
		Cells: []string{revision, operation, changed.String(), d.Time, d.Actor, cli.OneLine(d.OnBehalfOf), cli.OneLine(d.Reason)}, Value: d,
	}
}
