package portal

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// readPast returns the state that the field at of a request names, or the current one if it
// is empty.
func (p *Portal) readPast(ctx context.Context, at string) (*view, error) {
	present, err := p.read(ctx)
	if err != nil || at == "" {
		return present, err
	}
	past, err := present.earlier(ctx, at)
	if err != nil {
		present.close()
		return nil, err
	}
	past.present = present
	return past, nil
}

func (v *view) earlier(ctx context.Context, text string) (*view, error) {
	if err := v.need(ctx, v.company(), "sign_in"); err != nil {
		return nil, err
	}
	m, err := timeparse.Parse(text)
	if err != nil {
		return nil, invalid("at", "%v", err)
	}
	r := v.portal.replica
	token := m.Token
	if at, ok := m.At(v.engine.Now); ok {
		if token, err = r.TokenAt(ctx, at, v.engine.Now); err != nil {
			return nil, err
		}
	} else if rev := store.Revision(m.Revision); rev > v.snap.Revision() {
		return nil, invalid("at", "revision %d does not exist yet; the newest is %d", rev, v.snap.Revision())
	} else if rev > 0 {
		token = r.Token(rev)
	}
	past, err := v.portal.readAt(ctx, replica.Consistency{Mode: replica.AtExactSnapshot, Token: token})
	if e, ok := errors.AsType[*replica.UnavailableError](err); ok && e.Msg == notInstalled {
		return nil, invalid("at", "the portal was not installed yet at %.80q", text)
	} else if err != nil {
		return nil, err
	}
	at, ok := replica.TokenTime(token)
	if !ok {
		if at, err = past.snap.Time(); err != nil {
			past.close()
			return nil, err
		}
	}
	past.engine.Now = at
	return past, nil
}

// historySince returns the earliest time at which readPast finds an object. It is rounded up,
// so that it is still valid when it is shown and entered to the second.
func (v *view) historySince(created time.Time) (time.Time, error) {
	_, since, err := v.snap.Retained()
	if err != nil {
		return time.Time{}, err
	}
	if created.After(since) {
		since = created
	}
	return since.Truncate(time.Second).Add(time.Second), nil
}

// needNow is need in the current state, so that a revoked role does not open the past.
// Auditors may also review objects that have since been deleted.
func (v *view) needNow(ctx context.Context, on engine.Object, permission string) error {
	if v.present == nil {
		return v.need(ctx, on, permission)
	}
	if ok, err := v.present.may(ctx, v.company(), "read_audit"); ok || err != nil {
		return err
	}
	return v.present.need(ctx, on, permission)
}

// addAuthors records in each step who wrote its relationship, and when.
func (v *view) addAuthors(steps []*portalv1.Step) error {
	for _, s := range steps {
		r, err := engine.ParseRelationship(s.Resource + "#" + s.Relation + "@" + s.Subject)
		if err != nil {
			return err
		}
		h, ok, err := v.snap.LastWrite(r)
		if err != nil {
			return err
		}
		_, _, stored, err := v.snap.Written(r)
		switch {
		case err != nil:
			return err
		case h.Restored():
			s.WrittenBy = store.RestoreActor
		case ok:
			s.WrittenBy = v.author(h.Actor)
			s.WriteTime = timestamppb.New(h.Time)
		case stored:
			s.WrittenBy = "older than the history"
		}
	}
	return nil
}

// author returns the display name of a transaction's actor.
func (v *view) author(actor string) string {
	switch kind, id, _ := strings.Cut(actor, ":"); kind {
	case "", "portal":
		return portalActor
	case "scim_token":
		return v.called(scimToken(id))
	case "user":
		var d userDoc
		if version, err := v.document(userKey(v.caller.Company, id), &d); err == nil && version > 0 {
			return d.name()
		}
	}
	return "an operator" // a key, or a user of another company
}
