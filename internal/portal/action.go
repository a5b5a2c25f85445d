package portal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// tries is how often an action is planned at most. It is planned again when another user
// changed something that the last plan relied on.
const tries = 8

// action is one change that a caller makes. A plan fills it in.
type action struct {
	// name identifies the action, such as "workspace.access". The caller needs permission
	// on the object on: the transaction is guarded by it, and the audit log records it.
	name       string
	on         engine.Object
	permission string

	also []permissionOn // further permissions that the caller must have

	target   engine.Object // what is changed; the zero Object: the same as on
	called   string        // name of the target; "": as the view names it
	service  string        // id of the service that the target belongs to; "": none
	sentence string        // the rest of a sentence that begins with the actor's name: "made Anna Berg editor of the model “Claims”"

	actor *userDoc // the caller, if this action creates them

	before, after any // what changed; nil: nothing to show

	company string // whose audit log gets the record; "": that of the caller's company

	// system marks an action of the portal itself, or of an operator with a key. It has
	// no guard, so the plan must have checked that it is allowed.
	system bool

	// unchanged is set if there is nothing to change. Then nothing is written.
	unchanged bool

	// parts are the steps of an action that get their own audit records; empty: the
	// action has one record. merge adds what a part changes.
	parts []*action

	// quiet marks an action without an audit record: it is recorded as a note, or is of
	// no interest to others.
	quiet bool

	// successors are the users whom the request names as new owners of workspaces that
	// would otherwise have none. departures are the users who drop out of subscriptions.
	// returning has the roles from an earlier time that must be deleted before their holders
	// come into a subscription. restores is set if a person asks to restore retained roles.
	successors []string
	departures *departures
	returning  *leftBehind
	restores   bool

	// awaited are the users, by subscription, who return in later transactions of the request.
	awaited map[string][]string

	// imported marks the rows of a file. Users who drop out through them retain their roles.
	imported bool

	// effects are returned with the result, and by previews.
	effects []*portalv1.Effect

	// report asks for the lost and the remaining access to be added to the effects; nil: no report.
	report *reportScope

	// excesses are the audit records of subscriptions that the action takes beyond their
	// licenses.
	excesses []*action

	// contended is set if several earlier plans were overtaken by other changes.
	contended bool

	elsewhere []store.ChainRecord // for the audit logs of other companies

	tx store.Transaction
}

// merge adds the changes of another action, with their conditions.
func (a *action) merge(part *action) {
	a.also = append(a.also, part.also...)
	a.elsewhere = append(a.elsewhere, part.elsewhere...)
	a.tx.Preconditions = append(a.tx.Preconditions, part.tx.Preconditions...)
	a.tx.DocumentPreconditions = append(a.tx.DocumentPreconditions, part.tx.DocumentPreconditions...)
	a.tx.Guards = append(a.tx.Guards, part.tx.Guards...)
	a.tx.Updates = append(a.tx.Updates, part.tx.Updates...)
	a.tx.Documents = append(a.tx.Documents, part.tx.Documents...)
}

// requirePermission makes the transaction depend on whether a user has a permission
// (hold) or does not.
func (a *action) requirePermission(userID string, on engine.Object, permission string, hold bool) {
	a.tx.Guards = append(a.tx.Guards, store.Guard{Resource: on, Permission: permission, Subject: subject(user(userID), ""), Must: hold})
}

// relation adds an update of one relationship.
func (a *action) relation(op store.Op, on engine.Object, relation string, s engine.Subject) {
	a.tx.Updates = append(a.tx.Updates, store.Update{Op: op, Relationship: engine.Relationship{Resource: on, Relation: relation, Subject: s}})
}

// document adds updates of documents.
func (a *action) document(updates ...store.DocumentUpdate) {
	a.tx.Documents = append(a.tx.Documents, updates...)
}

// requireVersion makes the transaction depend on the version of a document that it does
// not write.
func (a *action) requireVersion(key string, version store.Revision) {
	a.tx.DocumentPreconditions = append(a.tx.DocumentPreconditions, store.DocumentPrecondition{Key: key, Version: version})
}

// requireRelationship makes the transaction depend on whether a relationship is stored.
func (a *action) requireRelationship(on engine.Object, relation string, s engine.Subject, there bool) {
	rel := s.Relation
	a.tx.Preconditions = append(a.tx.Preconditions, store.Precondition{MustMatch: there, Filter: store.Filter{
		ResourceType: on.Type, ResourceID: on.ID, Relation: relation,
		Subject: &store.SubjectFilter{Type: s.Type, ID: s.ID, Relation: &rel},
	}})
}

// act makes a change. plan reads the newest state and fills in the action, or refuses it.
// The transaction is written only if the caller has the permission at the revision at
// which it is written. If the state has changed since the plan, the action is planned
// again on the new state, so that callers only see refusals by the plan.
//
// plan must have no side effects and read everything from the view.
func (p *Portal) act(ctx context.Context, plan func(v *view, a *action) error) (*portalv1.Written, error) {
	done, err := p.answer(ctx, nil, plan)
	return done.Written, err
}

// outcome is the result of an action. Written is nil after an error.
type outcome struct {
	*portalv1.Written
	again bool // the call is a repetition: it was done before, and nothing was planned

	revision store.Revision // of its transaction; 0: nothing was written
}

// answer is act for calls that return more than Written. Only the plan may fill in what
// the answer points to. For a repetition, it is filled in as it was in the first call.
func (p *Portal) answer(ctx context.Context, answer any, plan func(v *view, a *action) error) (outcome, error) {
	var err error
	var cleared []*portalv1.Effect
	for try := range tries {
		var done outcome
		var more bool
		done, more, err = p.attempt(ctx, answer, func(v *view, a *action) error {
			a.contended = try >= tries/2
			a.effects = slices.Clone(cleared)
			return plan(v, a)
		})
		if !more {
			return done, err
		}
		if behind, ok := errors.AsType[*leftBehind](err); ok {
			if err := p.clearBeforeReturn(ctx, behind); err != nil {
				return outcome{}, err
			}
			cleared = behind.effects
		}
	}
	return outcome{}, conflict("other users keep changing the same data; reload it and try again (%v)", err)
}

// attempt plans and proposes once. more reports whether another plan may succeed.
func (p *Portal) attempt(ctx context.Context, answer any, plan func(v *view, a *action) error) (done outcome, more bool, err error) {
	v, err := p.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return outcome{}, false, err
	}
	defer v.close()
	before, err := v.repeated()
	if err != nil {
		return outcome{}, false, err
	}
	if before.same(v.caller) {
		if err := p.replica.ConfirmWrite(ctx); err != nil {
			return outcome{}, false, err
		}
		written, err := v.answered(ctx, before, answer)
		return outcome{Written: written, again: true, revision: before.version}, false, err
	}
	a := &action{}
	if err := plan(v, a); err != nil {
		p.refused(ctx, a, err)
		return outcome{}, false, err
	}
	if !a.system {
		if err := v.needAll(ctx, a); err != nil {
			p.refused(ctx, a, err)
			return outcome{}, false, err
		}
	}
	if a.unchanged {
		if err := p.replica.ConfirmWrite(ctx); err != nil {
			return outcome{}, false, err
		}
		done.Written = &portalv1.Written{WrittenAt: v.token(), Effects: v.resultEffects(ctx, a.report, 0, a.effects)}
		return done, false, nil
	}
	if a.returning != nil {
		return outcome{}, true, a.returning
	}
	if err := v.planRemember(a, before, answer); err != nil {
		return outcome{}, false, err
	}
	if err := v.complete(ctx, a); err != nil {
		return outcome{}, false, err
	}
	result, err := v.commit(ctx, a)
	if err != nil {
		return outcome{}, overtaken(err), err
	}
	done.Written = &portalv1.Written{WrittenAt: &v1.ZedToken{Token: result.Token}}
	done.revision = result.Revision
	if len(result.Records) > 0 {
		done.Audit = result.Records[0]
	}
	p.clearRest(ctx, a)
	done.Effects = v.resultEffects(ctx, a.report, result.Revision, a.effects)
	return done, false, nil
}

// needAll refuses a caller who lacks one of the permissions of an action.
func (v *view) needAll(ctx context.Context, a *action) error {
	for _, q := range append([]permissionOn{{a.on, a.permission}}, a.also...) {
		if err := v.need(ctx, q.on, q.permission); err != nil {
			return err
		}
	}
	return nil
}

// complete turns the plan into a transaction, with guards, audit records and actor.
func (v *view) complete(ctx context.Context, a *action) error {
	if !a.system {
		for _, q := range append([]permissionOn{{a.on, a.permission}}, a.also...) {
			a.tx.Guards = append(a.tx.Guards, store.Guard{Resource: q.on, Permission: q.permission, Subject: v.caller.subject(), Must: true})
		}
	}
	parts := a.parts
	if len(parts) == 0 && !a.quiet {
		parts = []*action{a}
	}
	for _, part := range slices.Concat(parts, a.excesses) {
		record, err := v.record(ctx, part)
		if err != nil {
			return err
		}
		a.tx.Records = append(a.tx.Records, record)
	}
	if err := v.recordRoles(ctx, a); err != nil {
		return err
	}
	a.tx.Records = append(a.tx.Records, a.elsewhere...)
	a.tx.Actor = v.caller.actor()
	a.tx.Metadata = map[string]any{"action": a.name, "request_id": v.caller.RequestID}
	return v.revokeImplied(ctx, a)
}

// record returns the audit record of an action for the log of its company.
func (v *view) record(ctx context.Context, a *action) (store.ChainRecord, error) {
	of := a.company
	if of == "" {
		of = v.caller.Company
	}
	if a.target.Type == "" {
		a.target = a.on
	}
	if a.called == "" {
		a.called = v.called(a.target)
	}
	r := v.entry(a.name, a.target.String(), a.called)
	if a.actor != nil {
		r.ActorName = a.actor.name()
		r.ActorEmail = a.actor.Email
	}
	r.Service = a.service
	r.Sentence = a.sentence
	r.Result = resultAllowed
	var err error
	if r.Before, err = asJSON(a.before); err != nil {
		return store.ChainRecord{}, err
	}
	if r.After, err = asJSON(a.after); err != nil {
		return store.ChainRecord{}, err
	}
	if !a.system {
		r.Permission = a.on.String() + "#" + a.permission
		if r.Why, err = v.whyHas(ctx, v.caller.subject(), a.on, a.permission); err != nil {
			return store.ChainRecord{}, err
		}
	}
	return r.chained(of)
}

func asJSON(value any) (json.RawMessage, error) {
	if value == nil {
		return nil, nil
	}
	text, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("the change cannot be encoded as JSON: %w", err)
	}
	return text, nil
}

// overtaken reports whether a transaction was refused because the state has changed since
// it was planned.
func overtaken(err error) bool {
	return errtype.Is[*store.DocumentVersionError](err) || errtype.Is[*store.GuardError](err) || errtype.Is[*store.PreconditionError](err) ||
		errtype.Is[*store.AlreadyExistsError](err) || errtype.Is[*store.ConstraintError](err)
}
