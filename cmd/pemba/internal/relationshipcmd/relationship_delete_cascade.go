package relationshipcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// cascadeDelete is delete-object with --cascade or --owns.
type cascadeDelete struct {
	cascadeCalls
	root    engine.Object
	cascade *pembav1.Cascade
}

func newCascadeDelete(run *changeRun, cascade *pembav1.Cascade) *cascadeDelete {
	c := &cascadeDelete{root: cli.ObjectOf(cascade.Object), cascade: cascade}
	c.cascadeCalls = cascadeCalls{changeRun: run, requests: c}
	return c
}

func deleteCascade(ctx context.Context, a *cli.App, flags *changeFlags, in storeFlag, object string, links linkFlags) error {
	root, err := parseObjectIn(in, object)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	return withCascadeRun(ctx, a, flags, in, func(run *changeRun) error {
		return run.run(ctx, newCascadeDelete(run, links.from(root)))
	})
}

func (c *cascadeDelete) identity() (string, error) {
	if c.inStore() {
		return requestIdentity("cascade in "+c.flags.storeID, c.cascade)
	}
	return requestIdentity("cascade", c.cascade)
}

func (c *cascadeDelete) plan(ctx context.Context) (*proposal, error) {
	plan, err := c.dryRun(ctx)
	if err != nil {
		return nil, err
	}
	p := c.propose(plan)
	p.question = fmt.Sprintf("%s and %s would be deleted", objectCounts(plan.Objects), humanize.Count(plan.Relationships, c.noun()))
	p.details.Cascade = cascadePlanData(plan)
	if c.flags.yes && plan.Unlinked > 0 { // --fail-on sends a digest that nobody has reviewed
		p.examine = func(context.Context) error {
			c.noteResumed(plan)
			return cli.Refusedf("--yes cannot confirm these objects: review the dry run, and pass its digest with --confirm; nothing was deleted")
		}
	}
	p.show = func() {
		c.noteResumed(plan)
		c.noteSurvivors(plan)
		if c.flags.enabled {
			c.app.Note("%s", p.question)
		}
	}
	return p, nil
}

func (c *cascadeDelete) planRequest() *pembav1.PlanWriteRequest {
	return &pembav1.PlanWriteRequest{Cascade: c.cascade}
}

func (c *cascadeDelete) compareRequest() *pembav1.CompareAccessRequest {
	return &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Cascade{Cascade: c.cascade}}
}

func (c *cascadeDelete) open(ctx context.Context, dryRun bool, digest string) (cascadeStream, error) {
	if !c.inStore() {
		return c.client.Transactions.DeleteCascade(ctx, &pembav1.DeleteCascadeRequest{Cascade: c.cascade, DryRun: dryRun, ExpectedDigest: digest})
	}
	return c.client.Stores.StreamDeleteTuplesCascade(ctx, &pembav1.DeleteTuplesCascadeRequest{
		StoreId: c.flags.storeID, Object: c.root.String(), Relations: c.cascade.Relations, Parents: c.cascade.Parents, Owns: c.cascade.Owns,
		DryRun: dryRun, ExpectedDigest: digest,
	})
}

// cascadeJSON is the result of a cascade.
type cascadeJSON struct {
	deletedJSON
	cascadePlanJSON
}

type cascadePlanJSON struct {
	Objects  map[string]uint64 `json:"objects,omitempty"` // by type
	Kept     map[string]uint64 `json:"kept,omitempty"`    // likewise
	Severed  map[string]uint64 `json:"severed,omitempty"` // relationships of surviving objects, by relation
	Unlinked uint64            `json:"unlinked,omitempty"`
	Member   *memberJSON       `json:"member,omitempty"`

	Ownership *ownershipJSON `json:"ownership,omitempty"`
}

func cascadePlanData(plan *pembav1.CascadePlan) *cascadePlanJSON {
	j := &cascadePlanJSON{Objects: plan.GetObjects(), Kept: plan.GetKept(), Severed: map[string]uint64{}, Unlinked: plan.GetUnlinked()}
	j.Member = memberData(plan.GetMember())
	j.Ownership = ownershipData(plan.GetOwnership())
	for _, links := range plan.GetSevered() {
		j.Severed[links.Relation] = links.Relationships
	}
	return j
}

func (c *cascadeDelete) finish(ctx context.Context, _ *written) error {
	if c.answers == nil { // otherwise the question has shown this
		c.noteResumed(c.first)
		c.noteSurvivors(c.first)
	}
	if c.latest != c.first {
		c.app.Note("other clients wrote to these objects meanwhile; the counts of objects are those at the start")
		c.noteSurvivors(c.latest)
	}
	d := c.result(ctx)
	err := c.app.One([]string{"revision", "deleted"}, cli.Item{
		Text:  fmt.Sprintf("revision %s: %s and %s deleted", d.Revision, objectCounts(c.first.GetObjects()), humanize.Count(int(d.Deleted), c.noun())),
		Cells: []string{d.Revision, fmt.Sprint(d.Deleted)},
		Value: cascadeJSON{d, *cascadePlanData(c.first)},
	})
	if err != nil {
		return err
	}
	change := cli.Change{StoreID: c.flags.storeID, Large: c.transactions > 1}
	if !c.inStore() { // a store is suspended as a whole
		change.Writes = func(resourceType, _ string) bool { return c.first.GetObjects()[resourceType] > 0 }
	}
	return c.app.CheckChange(ctx, c.client, change)
}

func (c *cascadeDelete) noteResumed(plan *pembav1.CascadePlan) {
	if journal := plan.GetResumedJournal(); journal != "" {
		c.app.Note("this continues an interrupted cascade, whose objects are listed in the documents under %s", journal)
	} else if plan.GetRelationships() == 0 {
		c.app.Note("warning: %s has no %ss", c.root, c.noun())
	}
	if n := plan.GetUnlinked(); n > 0 {
		c.app.Note("warning: that cascade is older than the history, and only its list connects %s to %s; they may have left it since", humanize.Count(n, "object"), c.root)
	}
}

// noteSurvivors shows the objects that lose a link, because a forgotten --cascade leaves them there.
func (c *cascadeDelete) noteSurvivors(plan *pembav1.CascadePlan) {
	if plan.GetKeptInPortal() {
		noteKeptInPortal(c.app, c.root)
	}
	if len(plan.GetKept()) > 0 {
		c.app.Note("kept for a surviving parent: %s, such as", objectCounts(plan.Kept))
	}
	for _, r := range plan.GetKeptBy() {
		c.app.Note("  %s, whose %s is %s", cli.ObjectOf(r.GetResource()), r.Relation, cli.ObjectOf(r.GetSubject().GetObject()))
	}
	if len(plan.GetSevered()) > 0 {
		c.app.Note("surviving objects lose their links to deleted ones:")
	}
	for _, links := range plan.GetSevered() {
		var objects []string
		for _, r := range links.Examples {
			if object := cli.ObjectOf(r.Resource).String(); !slices.Contains(objects, object) {
				objects = append(objects, object)
			}
		}
		of := "of"
		if links.Relationships > uint64(len(links.Examples)) {
			of = "such as those of"
		}
		c.app.Note("  %s: %s, %s %s", links.Relation, humanize.Count(links.Relationships, "link"), of, firstOf(objects, len(objects)))
	}
	for _, links := range plan.GetSevered() {
		adviseCascade(c.app, c.cascade, links.Relation, links.Examples)
	}
	noteOwnership(c.app, plan.GetOwnership())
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
	return fmt.Sprintf("%s (%s)", humanize.Count(total, "object"), strings.Join(parts, ", "))
}
