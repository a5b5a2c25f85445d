package portal

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// An erasure takes many transactions, each of which can be repeated. This file orders them.
// leaver_erasure_names.go collects the user's names and addresses, leaver_erasure_match.go finds them in
// text, and leaver_erasure_audit.go and leaver_erasure_documents.go remove them.

// ErasedPrefix begins the key of one document for each company that has begun an erasure. If
// there is any, audit logs may have redacted records.
const ErasedPrefix = apiconv.ErasedDocuments

// erasedDoc is written again whenever the document of a user is blanked.
type erasedDoc struct {
	User string `json:"user,omitempty"` // who was blanked last; "": nobody yet
}

// erasurePrefix begins the keys of the documents that mark unfinished erasures.
const erasurePrefix = DocumentPrefix + "erasure/"

func erasureKey(company, id string) string { return erasurePrefix + company + "/" + id }

// Values of userDoc.Erasure.
const (
	erasureBegun    = "begun"
	erasureFinished = "finished"
)

const (
	erasedName = "Erased user" // replaces the name of the user
	erasedText = "[erased]"    // replaces a name or address inside a text

	erasureBatch  = 100 // records or documents in one transaction
	erasureBytes  = 1 << 20
	erasuresEvery = time.Minute // how often the leader looks for interrupted erasures
)

// EraseUser deletes a deactivated user, and removes their names and addresses from all records.
func (s *peopleService) EraseUser(ctx context.Context, r *portalv1.EraseUserRequest) (*portalv1.Written, error) {
	if _, err := s.act(ctx, func(v *view, a *action) error { return v.planBeginErasure(ctx, a, r.Id) }); err != nil {
		return nil, err
	}
	written, err := s.erase(step(ctx, "finish"), r.Id)
	if err != nil {
		return nil, fmt.Errorf("the erasure has begun but is not finished; repeat the request: %w", err)
	}
	return written, nil
}

// planBeginErasure plans the step after which the user cannot be activated or changed.
func (v *view) planBeginErasure(ctx context.Context, a *action, id string) error {
	of := v.caller.Company
	a.target = user(id)
	a.sentence = "requested the erasure of a user"
	if err := v.begin(ctx, a, "user.erase", v.company(), "deactivate_user"); err != nil {
		return err
	}
	if err := v.requirePermission(ctx, a, v.company(), "edit_user"); err != nil {
		return err
	}
	var d userDoc
	version, err := v.document(userKey(of, id), &d)
	if err != nil {
		return err
	}
	active, err := v.active(id)
	switch {
	case version == 0:
		return notFound("user", id)
	case err != nil:
		return err
	case d.Erasure != "":
		a.unchanged = true
		return nil
	case active:
		return ruleViolation("5", "%s is active; deactivate the user before erasing them", d.name())
	}
	a.called = erasedName
	d.Removed = true
	d.Erasure = erasureBegun
	a.requireRelationship(v.company(), "deactivated", subject(user(id), ""), true)
	a.document(at(version, put(userKey(of, id), d)), put(erasureKey(of, id), struct{}{}))
	if _, marked, err := v.snap.Document(ErasedPrefix + of); err != nil {
		return err
	} else if !marked {
		a.document(at(0, put(ErasedPrefix+of, erasedDoc{})))
	}
	return nil
}

// erasure is one attempt to finish the erasure of a user.
type erasure struct {
	*Portal
	company, id string

	names   *eraser
	checked map[string]string // by company: key of the last audit record that was checked
}

// erase finishes an erasure in the caller's company. Several members may do so at once.
func (p *Portal) erase(ctx context.Context, id string) (*portalv1.Written, error) {
	e := &erasure{Portal: p, company: CallerOf(ctx).Company, id: id, checked: map[string]string{}}
	v, err := p.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return nil, err
	}
	_, unfinished, err := v.snap.Document(erasureKey(e.company, id))
	v.close()
	if err != nil {
		return nil, err
	}
	if unfinished {
		for _, step := range e.steps() {
			if err := step(further(ctx)); err != nil {
				return nil, err
			}
		}
	}
	return p.act(ctx, e.planFinish)
}

// steps keeps the user's name until the long pass over the log is done, so that an
// administrator can find an interrupted erasure. The second pass only reads what was
// recorded in the meantime.
func (e *erasure) steps() []func(context.Context) error {
	remove := func(ctx context.Context) error { return e.deleteUser(ctx, e.id) }
	return []func(context.Context) error{remove, e.saveNames, e.redactLogs, e.blankUser, e.cleanDocuments, e.redactLogs, e.dropNames}
}

// commit proposes what plan adds to a transaction, and plans again after a conflict.
func (e *erasure) commit(ctx context.Context, plan func(v *view, tx *store.Transaction) error) error {
	attempt := func() error {
		v, err := e.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
		if err != nil {
			return err
		}
		defer v.close()
		tx := store.Transaction{Actor: "portal"}
		if err := plan(v, &tx); err != nil || len(tx.Documents)+len(tx.Records) == 0 {
			return err
		}
		_, err = e.replica.Propose(ctx, replica.Proposal{Tx: tx})
		return err
	}
	for range tries {
		if err := attempt(); !overtaken(err) {
			return err
		}
	}
	return conflict("the erasure is not finished, because the same records are being changed; repeat the request")
}

// blankUser leaves of the user only what comments and records need to refer to them.
func (e *erasure) blankUser(ctx context.Context) error {
	return e.commit(ctx, func(v *view, tx *store.Transaction) error {
		var d userDoc
		version, err := v.document(userKey(e.company, e.id), &d)
		if d.Email != "" {
			blank := userDoc{GivenName: erasedName, Created: d.Created, Removed: true, Erasure: erasureBegun}
			tx.Documents = append(tx.Documents, at(version, put(userKey(e.company, e.id), blank)), put(ErasedPrefix+e.company, erasedDoc{e.id}))
		}
		return err
	})
}

func (e *erasure) planFinish(v *view, a *action) error {
	var d userDoc
	version, err := v.document(userKey(e.company, e.id), &d)
	v.followUp(a, "user.erased", user(e.id))
	a.sentence = "finished the erasure of a user"
	a.unchanged = d.Erasure == erasureFinished
	d.Erasure = erasureFinished
	a.document(at(version, put(userKey(e.company, e.id), d)), drop(seenKey(e.company, e.id)), drop(erasureKey(e.company, e.id)))
	return err
}

// watchErasures has the leader finish interrupted erasures, until the portal is closed.
func (p *Portal) watchErasures() {
	tick := time.NewTicker(erasuresEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if p.Leads() {
				p.resumeErasures(p.ctx)
			}
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *Portal) resumeErasures(ctx context.Context) {
	v, err := p.newest(ctx)
	if err != nil {
		return // the portal is starting or stopping
	}
	defer v.close()
	for doc, err := range v.snap.Documents(ctx, erasurePrefix, "") {
		of, id, _ := strings.Cut(strings.TrimPrefix(doc.Key, erasurePrefix), "/")
		if err == nil {
			_, err = p.erase(WithCaller(ctx, &Caller{Company: of}), id)
		}
		if err != nil && ctx.Err() == nil {
			p.log.Warn("an erasure is not finished and will be tried again", "company", of, "user", id, "error", err)
		}
	}
}
