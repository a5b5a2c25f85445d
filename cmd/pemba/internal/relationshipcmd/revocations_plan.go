package relationshipcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// revocationPlan chooses the updates for the main schema or one store. It judges by the schema and
// the relationships that are stored now, because these may differ from the restored ones.
//
// Most updates can only revoke, by their relation. The others are proposed to the server, and one
// that gives access or violates a constraint is left out without delaying the rest.
type revocationPlan struct {
	*repetition
	storeID string
	net     *discarded.Net
	check   func(engine.Relationship) error

	unusable error                  // why the schema or model could not be read
	refusals map[effect.Kind]string // see refusalOf

	chosen   []*revocation
	proposed []*revocation // the part of chosen on which later proposals build
	doubtful []*revocation // for --allow-gain
	granting []*revocation // that by themselves only give access
	left     []revocationJSON
}

// revocation is an update that may be one.
type revocation struct {
	*discarded.Outcome
	update  *v1.RelationshipUpdate
	mayGive bool // access, so that it must be compared
}

func (c *revocation) deletes() bool {
	return c.update.Operation == v1.RelationshipUpdate_OPERATION_DELETE
}

const allowGainAdvice = "; --allow-gain repeats it"

// isRefusal tells an answer about the request from a failure, after which the command must be run again.
func isRefusal(err error) bool {
	return cli.ExitCode(err) == cli.ExitRefused || cli.ExitCode(err) == cli.ExitConflict
}

func (r *repetition) newPlan(ctx context.Context, storeID string) (*revocationPlan, error) {
	p := &revocationPlan{repetition: r, storeID: storeID, refusals: map[effect.Kind]string{}}
	rules, err := readRules(ctx, r.client, storeID)
	if isRefusal(err) {
		p.unusable = err
		rules = &inputRules{schema: &schema.Schema{}}
	} else if err != nil {
		return nil, err
	}
	p.net = discarded.NewNet(discarded.NewRules(rules.schema))
	p.check = rules.check
	return p, nil
}

func (p *revocationPlan) storeFlag() string {
	if p.storeID == "" {
		return ""
	}
	return " --store " + cli.ShellWord(p.storeID)
}

// line describes an update that is written, or is left for a reason.
func (p *revocationPlan) line(c *revocation, reason string) revocationJSON {
	j := revocationJSON{Action: discarded.OpTouch, Revision: c.Revision, Store: p.storeID, Relationship: cli.RelationshipFrom(c.update.Relationship).String()}
	if c.deletes() {
		j.Action = discarded.OpDelete
	}
	if reason != "" {
		j.Reason = fmt.Sprintf("this %s %s", j.Action, reason)
		j.Action = actionLeft
	}
	return j
}

func (p *revocationPlan) leave(c *revocation, reason string) {
	p.left = append(p.left, p.line(c, reason))
}

// doubt takes an update that may both revoke and grant.
func (p *revocationPlan) doubt(c *revocation, reason string) {
	if !p.allowGain {
		p.leave(c, reason+allowGainAdvice)
		return
	}
	c.mayGive = false
	p.doubtful = append(p.doubtful, c)
}

func newRevocation(o *discarded.Outcome, deletes bool) (c *revocation, err error) {
	c = &revocation{Outcome: o, update: &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH}}
	r := o.Relationship
	if deletes {
		c.update.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		r = r.Key()
	}
	c.update.Relationship, err = cli.WireRelationship(r)
	return c, err
}

func (p *revocationPlan) choose(ctx context.Context) error {
	var deletes, touches []*revocation // that the server must approve
	now := time.Now()
	for _, o := range p.net.Outcomes() {
		c, err := newRevocation(o, o.Absent(now))
		if err != nil {
			return err
		}
		revokes, err := p.mayRevoke(ctx, c)
		switch {
		case err != nil:
			return err
		case !revokes:
		case !c.mayGive && !p.net.Rules.MayViolate(o.Relationship, c.deletes()):
			p.chosen = append(p.chosen, c)
		case c.deletes():
			deletes = append(deletes, c)
		default:
			touches = append(touches, c)
		}
	}
	uncertain := slices.Concat(deletes, touches) // a ban may exclude the grant that a delete removes
	// A constraint may allow a delete only together with the other ones of its resource.
	resources := map[engine.Object]bool{}
	for _, c := range uncertain {
		resources[c.Relationship.Resource] = true
	}
	for _, c := range p.chosen {
		if resources[c.Relationship.Resource] {
			p.proposed = append(p.proposed, c)
		}
	}
	if err := p.approve(ctx, uncertain); err != nil {
		return err
	}
	if err := p.reconsider(ctx); err != nil {
		return err
	}
	return p.approve(ctx, p.doubtful)
}

// reconsider finds the updates that revoke only once the chosen ones are written: somebody joined a
// group that these ban, or left one whose grant they no longer have in another way.
func (p *revocationPlan) reconsider(ctx context.Context) error {
	var ofGroups []*revocation
	bySubject := map[engine.Subject][]*revocation{}
	for _, c := range p.chosen {
		if subject := c.Relationship.Subject; subject.Relation != "" {
			ofGroups = append(ofGroups, c)
		} else {
			bySubject[subject] = append(bySubject[subject], c)
		}
	}
	for _, c := range p.granting {
		related := slices.Concat(ofGroups, bySubject[c.Relationship.Subject])
		if len(related) == 0 {
			continue
		}
		without, err := p.compare(ctx, related)
		if err != nil {
			return err
		}
		with, err := p.compare(ctx, append(related, c))
		if err != nil {
			return err
		}
		if with.lost > without.lost || with.unknown != "" {
			p.doubt(c, "gives access, but may also revoke some after the other changes")
		}
	}
	return nil
}

// mayRevoke judges one update by itself. It records those that it does not simply drop.
func (p *revocationPlan) mayRevoke(ctx context.Context, c *revocation) (bool, error) {
	role := p.net.Rules.Role(c.Relationship)
	if c.deletes() && role == discarded.Bans {
		return false, nil
	}
	refusal, err := p.refusalOf(ctx, c)
	if err != nil {
		return false, err
	}
	if refusal != "" {
		p.leave(c, "is refused: "+refusal)
		return false, nil
	}
	if c.deletes() {
		c.mayGive = role == discarded.Mixed
		return true, nil
	}

	stored, err := p.stored(ctx, c.update.Relationship)
	if isRefusal(err) {
		p.leave(c, "could not be compared: "+cli.Message(err))
		return false, nil
	} else if err != nil {
		return false, err
	}
	action := effect.Add
	if stored != nil {
		action = effect.Replacing(stored.Trait, cli.RelationshipFrom(c.update.Relationship).Trait)
	}
	switch {
	case action == 0:
		return false, nil
	case action == effect.Replace:
		p.doubt(c, "may be wider or narrower than the stored "+stored.String())
		return false, nil
	case role == discarded.Grants:
		return action == effect.Remove, nil
	case role == discarded.Bans:
		return action == effect.Add, nil
	case stored == nil:
		c.mayGive = true
		return p.judge(ctx, c, c, false)
	}
	// A comparison cannot see a change of the expiration, but it is a part of a delete, or of its inverse.
	whole, err := newRevocation(c.Outcome, true)
	if err != nil {
		return false, err
	}
	return p.judge(ctx, c, whole, action == effect.Add)
}

// judge reports whether c gives nobody access, if it has the effect of like, or the inverse.
func (p *revocationPlan) judge(ctx context.Context, c, like *revocation, inverse bool) (bool, error) {
	e, err := p.compare(ctx, []*revocation{like})
	if err != nil {
		return false, err
	}
	if inverse {
		e.gains, e.losses = e.losses, e.gains
	}
	switch {
	case e.unknown != "":
		p.doubt(c, "could not be compared: "+e.unknown)
	case e.gains != "" && e.losses != "":
		p.doubt(c, fmt.Sprintf("revokes %s, but gives %s", e.losses, e.gains))
	case e.gains != "" && c == like:
		p.granting = append(p.granting, c)
	}
	return e.unknown == "" && e.gains == "", nil
}

// refusalOf returns why an update cannot be written, whatever else is: the schema lacks its names,
// a source owns its relation, or the key may not write it.
func (p *revocationPlan) refusalOf(ctx context.Context, c *revocation) (string, error) {
	if p.unusable != nil {
		return cli.Message(p.unusable), nil
	}
	if !c.deletes() {
		if err := p.check(c.Relationship); err != nil {
			return err.Error(), nil
		}
	}
	kind := effect.KindOf(&c.Relationship)
	if refusal, known := p.refusals[kind]; known {
		return refusal, nil
	}
	absent := *c.Outcome // so that only its kind can be the reason
	absent.Relationship.Resource.ID = rand.Text()
	probe, err := newRevocation(&absent, true)
	if err != nil {
		return "", err
	}
	refusal := ""
	if _, err := planWrite(ctx, p.client, p.storeID, proposedImport([]*revocation{probe}), ""); isRefusal(err) {
		refusal = cli.Message(err)
	} else if err != nil {
		return "", err
	}
	p.refusals[kind] = refusal
	return refusal, nil
}

// stored returns nil for a relationship that does not exist, or has expired.
func (p *revocationPlan) stored(ctx context.Context, r *v1.Relationship) (*engine.Relationship, error) {
	exact := &v1.RelationshipFilter{
		ResourceType: r.Resource.ObjectType, OptionalResourceId: r.Resource.ObjectId, OptionalRelation: r.Relation,
		OptionalSubjectFilter: &v1.SubjectFilter{
			SubjectType: r.Subject.Object.ObjectType, OptionalSubjectId: r.Subject.Object.ObjectId,
			OptionalRelation: &v1.SubjectFilter_RelationFilter{Relation: r.Subject.OptionalRelation},
		},
	}
	matches := matching(ctx, p.client, filter{RelationshipFilter: exact}, "")
	if p.storeID != "" {
		matches = matchingTuples(ctx, p.client, p.storeID, exact, "")
	}
	key := cli.RelationshipFrom(r).Key()
	for found, err := range matches {
		if err != nil || found.Key() == key {
			return &found, err
		}
	}
	return nil, nil
}

// approve chooses the updates that the server accepts together with those before them, and that give
// nobody access. That takes one proposal if all do, and otherwise it halves them.
func (p *revocationPlan) approve(ctx context.Context, all []*revocation) error {
	if len(all) == 0 {
		return nil
	}
	together := slices.Concat(p.proposed, all)
	if len(together) > maxDryImport {
		for _, c := range all {
			p.leave(c, fmt.Sprintf("is one of more than %d that need a review: split the file by resource", maxDryImport))
		}
		return nil
	}
	e, err := p.compare(ctx, together)
	mayGive := slices.ContainsFunc(all, func(c *revocation) bool { return c.mayGive })
	switch {
	case err != nil:
		return err
	case !e.violates && (!mayGive || (e.gains == "" && e.unknown == "")):
		p.proposed = together
		p.chosen = append(p.chosen, all...)
	case len(all) > 1:
		if err := p.approve(ctx, all[:len(all)/2]); err != nil {
			return err
		}
		return p.approve(ctx, all[len(all)/2:])
	case e.violates:
		p.leave(all[0], "is refused: "+e.unknown)
	default:
		harmless, err := p.judge(ctx, all[0], all[0], false)
		if harmless {
			p.doubt(all[0], "may give access together with the others")
		}
		return err
	}
	return nil
}

func revokingUpdates(all []*revocation) []*v1.RelationshipUpdate {
	updates := make([]*v1.RelationshipUpdate, len(all))
	for i, c := range all {
		updates[i] = c.update
	}
	return updates
}

func proposedImport(all []*revocation) *pembav1.ProposedWrite {
	return &pembav1.ProposedWrite{Updates: revokingUpdates(all), Import: &pembav1.ProposedImport{}}
}

// accessEffect has one permission that somebody gains and one that somebody loses, or "" for none.
type accessEffect struct {
	gains, losses string
	lost          uint64
	unknown       string // why the comparison is incomplete
	violates      bool   // that reason is a constraint
}

func violatesConstraint(err error) bool {
	refusal, ok := errors.AsType[*cli.ServerError](err)
	return ok && slices.ContainsFunc(refusal.Status.Details(), func(detail any) bool {
		info, _ := detail.(*errdetails.ErrorInfo)
		return info.GetMetadata()["constraint_name"] != ""
	})
}

// compare also validates the updates, which a plan does not.
func (p *revocationPlan) compare(ctx context.Context, all []*revocation) (e accessEffect, _ error) {
	quiet := *p.app
	quiet.Stderr = io.Discard
	request := comparedWrite(nil, proposedImport(all))
	request.StoreId = p.storeID
	run := &accessRun{app: &quiet, client: p.client, request: request, maxCompared: 1} // only a store's newest model has Rules
	err := run.compareAll(ctx)
	if isRefusal(err) {
		return accessEffect{unknown: cli.Message(err), violates: violatesConstraint(err)}, nil
	} else if err != nil {
		return e, err
	}
	total := run.results[0].total
	if !total.Complete {
		e.unknown = "the comparison did not finish (" + total.Limit + ")"
	} else if total.Coverage.GetScoped() {
		e.unknown = "this key may not read all types"
	}
	for _, c := range total.Permissions {
		if !p.net.Rules.IsAccess(c.ResourceType, c.Permission) {
			continue
		}
		if c.Gained+c.Unsure > 0 {
			e.gains = countedName(c)
		}
		if c.Lost+c.Unsure > 0 {
			e.losses = countedName(c)
			e.lost += c.Lost + c.Unsure
		}
	}
	return e, ctx.Err()
}

// write lets the server order the updates. After a failure, none of them is reported as written.
func (p *revocationPlan) write(ctx context.Context) error {
	if len(p.chosen) == 0 {
		return nil
	}
	var stream *cli.BulkWrite
	err := whileOverloaded(ctx, func() (err error) {
		stream, err = p.client.StartBulk(cli.InStore(ctx, p.storeID), &pembav1.WriteBulkOptions{})
		return err
	})
	if err == nil {
		_, err = stream.Run(listedUpdates(revokingUpdates(p.chosen)), func(*pembav1.WriteBulkResponse) {})
	}
	if err == nil {
		return nil
	}
	p.chosen = nil
	where := "the main schema"
	if p.storeID != "" {
		where = "store " + p.storeID
	}
	return fmt.Errorf("the revocations in %s are not complete: %w (to continue, repeat the command)", where, err)
}
