package openfga

import (
	"context"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// OpenAt opens the state that headers.At or a field of the request names. If there is none, it
// calls current.
func (s *Service) OpenAt(ctx context.Context, want Scope, field string, current func(context.Context, Scope) (*View, error)) (*View, error) {
	at := headers.Values(ctx, headers.At)
	if field != "" {
		at = append(slices.Clip(at), field)
	}
	if len(at) == 0 {
		return current(ctx, want)
	}
	if len(at) > 1 || Header(ctx, headers.AtLeast) != "" {
		return nil, Invalid("the request names more than one revision: send Pemba-At once, and without Pemba-At-Least")
	}
	token, err := s.tokenAt(ctx, at[0])
	if err != nil {
		return nil, err
	}
	snap, err := s.config.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.AtExactSnapshot, Token: token})
	if err != nil {
		return nil, err
	}
	v, err := s.viewAt(ctx, snap, want.Store, want.Model)
	if err == nil && want.WithModel && v.model == nil {
		err = Refuse(fga.ErrorCode_latest_authorization_model_not_found, "No authorization models found for store '%s' at revision %d", v.id, snap.Revision())
	}
	if err != nil {
		snap.Close()
		return nil, err
	}
	v.exact = true
	v.guardStale(ctx)
	return v, nil
}

// tokenAt resolves a revision number, a token, a time or a duration.
func (s *Service) tokenAt(ctx context.Context, text string) (string, error) {
	m, err := timeparse.Parse(text)
	if err != nil {
		return "", Invalid("Pemba-At %.100q: %v", text, err)
	}
	now := s.config.Now()
	if at, ok := m.At(now); ok {
		return s.config.Replica.TokenAt(ctx, at, now)
	}
	if m.Token != "" {
		return m.Token, nil
	}
	head, err := s.host.Snapshot(ctx, replica.FullyConsistent, "")
	if err != nil {
		return "", err
	}
	defer head.Close()
	if store.Revision(m.Revision) > head.Revision() {
		return "", Invalid("revision %d does not exist yet; the newest is %d", m.Revision, head.Revision())
	}
	return s.config.Replica.Token(store.Revision(m.Revision)), nil
}
