package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/plural"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// cascadeCommand is delete-object with --cascade.
type cascadeCommand struct {
	app     *cli.App
	client  *cli.Client
	root    engine.Object
	cascade *pembav1.Cascade
}

func (c *cascadeCommand) run(ctx context.Context, dry *dryRun, yes bool) error {
	if yes && !dry.enabled {
		return c.delete(ctx)
	}
	var plan *pembav1.CascadePlan
	err := c.call(ctx, true, func(r *pembav1.DeleteCascadeResponse) {
		if r.Plan != nil {
			plan = r.Plan
		}
	})
	if dry.enabled && cli.IsCode(err, codes.PermissionDenied) {
		return c.compare(ctx, dry, "objects are counted only for a key that may delete them")
	}
	if err != nil {
		return err
	}
	c.noteResumed(plan)
	c.noteKept(plan)
	what := fmt.Sprintf("%s and %s would be deleted", objectCounts(plan.GetObjects()), plural.Count(int(plan.GetRelationships()), "relationship"))
	switch {
	case dry.enabled:
		return c.compare(ctx, dry, what)
	case !cli.IsTerminal(c.app.Stdin) || !cli.IsTerminal(c.app.Stderr):
		return cli.Usagef("%s: confirm with --yes, or preview with --dry-run", what)
	}
	if err := askToDelete(c.app, what+" (--dry-run shows who gains or loses access)"); err != nil {
		return err
	}
	return c.delete(ctx)
}

func (c *cascadeCommand) compare(ctx context.Context, dry *dryRun, note string) error {
	c.app.Note("%s", note)
	_, err := dry.run(ctx, c.app, c.client, &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Cascade{Cascade: c.cascade}})
	if err == nil {
		c.app.Note("dry run: nothing was written")
	}
	return err
}

func (c *cascadeCommand) noteResumed(plan *pembav1.CascadePlan) {
	if journal := plan.GetResumedJournal(); journal != "" {
		c.app.Note("this continues an interrupted cascade, whose objects are listed in the documents under %s", journal)
	} else if plan.GetRelationships() == 0 {
		c.app.Note("warning: %s has no relationships", c.root)
	}
}

// call returns nil only after the last response.
func (c *cascadeCommand) call(ctx context.Context, dry bool, visit func(*pembav1.DeleteCascadeResponse)) error {
	stream, err := c.client.Transactions.DeleteCascade(ctx, &pembav1.DeleteCascadeRequest{Cascade: c.cascade, DryRun: dry})
	complete := false
	for err == nil {
		var r *pembav1.DeleteCascadeResponse
		if r, err = stream.Recv(); err == nil {
			visit(r)
			complete = r.Complete
		}
	}
	switch {
	case complete:
		return nil
	case cli.IsCode(err, codes.Unimplemented):
		return cli.Refusedf("--cascade needs a server of 0.6.0 or later: nothing was deleted")
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}

func (c *cascadeCommand) delete(ctx context.Context) error {
	var first, latest *pembav1.CascadePlan
	var last *pembav1.DeleteCascadeResponse
	var ranges revisionList
	var total uint64
	transactions := 0
	bar := c.app.Progress(1, "deleting")
	err := c.call(ctx, false, func(r *pembav1.DeleteCascadeResponse) {
		last = r
		if first == nil {
			first = r.Plan
			for _, revision := range first.GetEarlierRevisions() {
				ranges.add(revision)
			}
		}
		if r.Plan != nil {
			latest = r.Plan
			total = r.Deleted + r.Plan.Relationships
		}
		if r.Revision != 0 {
			ranges.add(r.Revision)
			transactions++
		}
		bar.Set(int64(r.Deleted), int64(total))
	})
	bar.Finish()
	ranges.noteUndo(c.app, "delete", err)
	if err != nil {
		c.app.NoteSuspension(ctx, c.client)
		if last != nil && cli.OutcomeUnknown(err) {
			return fmt.Errorf("stopped after at least %s; run the command again to continue: %w", plural.Count(int(last.Deleted), "deletion"), err)
		}
		return err
	}
	c.noteResumed(first)
	c.noteKept(first)
	if latest != first {
		c.app.Note("other clients wrote to these objects meanwhile; the counts of objects are those at the start")
		c.noteKept(latest)
	}
	if err := c.print(ctx, first, last); err != nil {
		return err
	}
	return c.app.CheckChange(ctx, c.client, cli.Change{Large: transactions > 1, Writes: func(resourceType, _ string) bool { return first.GetObjects()[resourceType] > 0 }})
}

// cascadeJSON is the result of a cascade. The maps count objects by type.
type cascadeJSON struct {
	deletedJSON
	Objects map[string]uint64 `json:"objects,omitempty"`
	Kept    map[string]uint64 `json:"kept,omitempty"`
}

func (c *cascadeCommand) print(ctx context.Context, plan *pembav1.CascadePlan, last *pembav1.DeleteCascadeResponse) error {
	d := deletedJSON{c.client.Number(ctx, last.GetDeletedAt().GetToken()), int64(last.Deleted)}
	return c.app.One([]string{"revision", "deleted"}, cli.Item{
		Text:  fmt.Sprintf("revision %s: %s and %s deleted", d.Revision, objectCounts(plan.GetObjects()), plural.Count(int(d.Deleted), "relationship")),
		Cells: []string{d.Revision, fmt.Sprint(d.Deleted)},
		Value: cascadeJSON{d, plan.GetObjects(), plan.GetKept()},
	})
}

func (c *cascadeCommand) noteKept(plan *pembav1.CascadePlan) {
	if plan.GetKeptInPortal() {
		noteKeptInPortal(c.app, c.root)
	}
	if len(plan.GetKept()) > 0 {
		c.app.Note("kept for a surviving parent: %s, such as", objectCounts(plan.Kept))
	}
	for _, r := range plan.GetKeptBy() {
		child := r.GetResource()
		parent := r.GetSubject().GetObject()
		c.app.Note("  %s:%s, whose %s is %s:%s", child.GetObjectType(), child.GetObjectId(), r.Relation, parent.GetObjectType(), parent.GetObjectId())
	}
}

// objectCounts returns "3 objects (document: 2, tenant: 1)".
func objectCounts(byType map[string]uint64) string {
	if len(byType) == 0 {
		return "0 objects"
	}
	var parts []string
	total := 0
	for _, name := range slices.Sorted(maps.Keys(byType)) {
		parts = append(parts, fmt.Sprintf("%s: %d", name, byType[name]))
		total += int(byType[name])
	}
	return fmt.Sprintf("%s (%s)", plural.Count(total, "object"), strings.Join(parts, ", "))
}
