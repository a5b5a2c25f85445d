package portal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// view is the state at one revision, as one caller sees it. It must be closed, and is not
// safe for concurrent use.
type view struct {
	portal *Portal
	snap   *replica.Snapshot
	engine engine.Engine
	caller *Caller

	present *view // the current state, if this one is from readPast

	erasures *view // a state whose erased users reports do not name; nil: none

	// plannedStatus has the users that a dry run activates or deactivates.
	plannedStatus map[string]bool

	in map[engine.Subject]bool // the caller and everything that contains them; nil: not read yet

	activeMembers map[string]map[string]bool // by group; see activeMembersOf
}

// noteActive records that a dry run activates or deactivates a user.
func (v *view) noteActive(id string, active bool) {
	if v.plannedStatus != nil {
		v.plannedStatus[id] = active
	}
}

// read returns a state at least as new as the token of the caller of ctx, or without a
// token the newest acknowledged state.
func (p *Portal) read(ctx context.Context) (*view, error) {
	c := CallerOf(ctx)
	if c.AtLeast != "" {
		v, err := p.readAt(ctx, replica.Consistency{Mode: replica.AtLeastAsFresh, Token: c.AtLeast})
		if _, foreign := errors.AsType[*replica.TokenError](err); !foreign {
			return v, err
		}
	}
	return p.acknowledged(ctx)
}

// acknowledged returns a state with every acknowledged write. Without a leader it fails, because
// this node may have missed a deactivation.
func (p *Portal) acknowledged(ctx context.Context) (*view, error) {
	return p.readAt(ctx, replica.Consistency{Mode: replica.Acknowledged})
}

// newest also waits for the writes that are only committed. It is for the steps of a write.
func (p *Portal) newest(ctx context.Context) (*view, error) {
	return p.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
}

const notInstalled = "the portal is starting: its schema is not written yet"

// readAt returns the state at a revision that is as fresh as asked for.
func (p *Portal) readAt(ctx context.Context, c replica.Consistency) (*view, error) {
	snap, err := p.replica.Snapshot(ctx, c)
	if err != nil {
		return nil, err
	}
	s, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) || (err == nil && s.Type("company") == nil) {
		err = &replica.UnavailableError{Msg: notInstalled, RetryAfter: installRetry}
	}
	if err != nil {
		snap.Close()
		return nil, err
	}
	e := engine.Engine{Schema: s, Reader: snap, Now: p.now()}
	if limits := p.limits.Load(); limits != nil {
		e.Limits = *limits
	}
	return &view{portal: p, snap: snap, caller: CallerOf(ctx), engine: e}, nil
}

func (v *view) close() {
	v.snap.Close()
	if v.present != nil {
		v.present.close()
	}
}

// token names the revision for clients.
func (v *view) token() *v1.ZedToken { return &v1.ZedToken{Token: v.snap.Token()} }

// page says which part of a list was given.
func (v *view) page(next string, total int) *portalv1.Page {
	return &portalv1.Page{
		Next: next, Total: uint64(total), ReadAt: v.token(), Revision: uint64(v.snap.Revision()),
		AsOf: timestamppb.New(v.engine.Now),
	}
}

// company is that of the caller.
func (v *view) company() engine.Object { return company(v.caller.Company) }

// can reports whether a user has a permission.
func (v *view) can(ctx context.Context, userID string, on engine.Object, permission string) (bool, error) {
	answer, err := v.engine.Check(ctx, on, permission, subject(user(userID), ""))
	return answer.State == engine.Yes, err
}

// may reports whether the caller has a permission.
func (v *view) may(ctx context.Context, on engine.Object, permission string) (bool, error) {
	if !v.caller.known() {
		return false, nil
	}
	if in, err := v.inScope(on, permission); err != nil || !in {
		return false, err
	}
	answer, err := v.engine.Check(ctx, on, permission, v.caller.subject())
	return answer.State == engine.Yes, err
}

// permissionOn is one permission of one object.
type permissionOn struct {
	on         engine.Object
	permission string
}

// rights checks many permissions of one user, and shares work between them.
func (v *view) rights(ctx context.Context, userID string, questions []permissionOn) ([]bool, error) {
	out := make([]bool, len(questions))
	if userID == "" {
		return out, nil
	}
	c := v.engine.Checker(ctx, subject(user(userID), ""))
	defer c.Release()
	for i, q := range questions {
		in, err := v.inScope(q.on, q.permission)
		if err != nil {
			return nil, err
		}
		if !in {
			continue
		}
		answer, err := c.Check(q.on, q.permission)
		if err != nil {
			return nil, err
		}
		out[i] = answer.State == engine.Yes
	}
	return out, nil
}

// allowed returns those of the permissions on an object that the caller has.
func (v *view) allowed(ctx context.Context, on engine.Object, permissions ...string) ([]string, error) {
	questions := make([]permissionOn, len(permissions))
	for i, p := range permissions {
		questions[i] = permissionOn{on, p}
	}
	holds, err := v.rights(ctx, v.caller.User, questions)
	if err != nil {
		return nil, err
	}
	var out []string
	for i, p := range permissions {
		if holds[i] {
			out = append(out, p)
		}
	}
	return out, nil
}

// need refuses callers who lack a permission, and says who can grant it.
func (v *view) need(ctx context.Context, on engine.Object, permission string) error {
	if !v.caller.known() {
		return v.nobody()
	}
	ok, err := v.may(ctx, on, permission)
	if err != nil || ok {
		return err
	}
	return v.lacks(ctx, on, permission)
}

// nobody returns the refusal for callers who are not people.
func (v *view) nobody() error {
	if v.caller.Operator != "" {
		return &Error{Code: NotAllowed, Msg: fmt.Sprintf("the key %.64q belongs to no company: sign in as a user", v.caller.Operator)}
	}
	return &Error{Code: NotSignedIn, Msg: "you are not signed in: sign in first"}
}

// lacks returns the refusal for callers who lack a permission.
func (v *view) lacks(ctx context.Context, on engine.Object, permission string) error {
	in, err := v.inScope(on, permission)
	if err != nil {
		return err
	}
	if !in {
		return v.outOfScope(on, permission)
	}
	r := &Error{Code: NotAllowed, Resource: on, Permission: permission}
	ended, err := v.hasEnded(on)
	if err != nil {
		return err
	}
	if ended {
		r.Rule = "19"
		r.Msg = v.endedReason(on) + "; ask your vendor to resume it"
		return r
	}
	people, err := v.grantors(ctx, on)
	if err != nil {
		return err
	}
	onlyPublish, err := v.lacksOnlyPublish(ctx, on, permission)
	if err != nil {
		return err
	}
	r.Msg = fmt.Sprintf("you lack the permission %s on %s", permission, v.called(on))
	if onlyPublish {
		r.Rule = "14"
		r.Permission = "publish"
		r.Msg = "only owners can change or delete a published diagram in this subscription, so an owner must unpublish it first: " +
			"you lack the permission publish on " + v.called(on)
	} else if permission == "check_out" { // saving and other edits need it too
		r.Msg = "you lack the permission to edit " + v.called(on) + " (check_out)"
	}
	if permission == "access_portal" {
		if service, err := v.serviceOf(on.ID); err == nil && service != "" {
			r.Msg = fmt.Sprintf("you do not have access to %s (permission %s)", serviceName(service), permission)
		}
	}
	switch {
	case on == installation:
		r.Msg += "; an operator of the installation can grant it"
	case len(people) > 0:
		r.Grantors = people
		r.Msg += "; ask " + enumerate(people, "or")
	}
	return r
}

// has reports whether a relationship is stored.
func (v *view) has(on engine.Object, relation string, s engine.Subject) (bool, error) {
	_, ok, err := v.snap.Find(on, relation, s)
	return ok, err
}

// subjects yields the ids of what has a type and relation in on#relation.
func (v *view) subjects(on engine.Object, relation, subjectType, subjectRelation string) iter.Seq2[string, error] {
	return pages(func(after string) ([]engine.Entry, bool, error) {
		return v.snap.Subjects(on, relation, subjectType, subjectRelation, after)
	})
}

// resources yields the ids of the objects of a type whose relation holds exactly
// the subject.
func (v *view) resources(s engine.Subject, resourceType, relation string) iter.Seq2[string, error] {
	return pages(func(after string) ([]engine.Entry, bool, error) {
		return v.snap.Resources(s, resourceType, relation, after)
	})
}

func pages(read func(after string) ([]engine.Entry, bool, error)) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		after := ""
		for {
			page, more, err := read(after)
			if err != nil {
				yield("", err)
				return
			}
			for _, e := range page {
				if !yield(e.ID, nil) {
					return
				}
				after = e.ID
			}
			if !more || len(page) == 0 {
				return
			}
		}
	}
}

// collect returns all ids of a sequence, sorted as they came.
func collect(ids iter.Seq2[string, error]) ([]string, error) {
	var out []string
	for id, err := range ids {
		if err != nil {
			return nil, err
		}
		out = append(out, id)
	}
	return out, nil
}

// single returns the one subject of a relation that has at most one; "" for none.
func (v *view) single(on engine.Object, relation, subjectType string) (string, error) {
	for id, err := range v.subjects(on, relation, subjectType, "") {
		return id, err
	}
	return "", nil
}

// document reads the document of a key into value; its version is 0 when there is
// none.
func (v *view) document(key string, value any) (store.Revision, error) {
	if v.present != nil { // current names take precedence, so that an erased user stays erased
		if version, err := v.present.document(key, value); version > 0 || err != nil {
			return version, err
		}
	}
	doc, ok, err := v.snap.Document(key)
	if err != nil || !ok {
		return 0, err
	}
	if err := json.Unmarshal(doc.Value, value); err != nil {
		return 0, fmt.Errorf("document %q: %w", key, err)
	}
	return doc.Version, nil
}

// holders returns the users whom a relation holds directly, sorted by id.
func (v *view) holders(on engine.Object, relation string) ([]string, error) {
	ids, err := collect(v.subjects(on, relation, "user", ""))
	return slices.DeleteFunc(ids, func(id string) bool { return id == engine.Wildcard }), err
}
