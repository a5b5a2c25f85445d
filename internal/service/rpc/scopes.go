package rpc

import (
	"cmp"
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/request/scope"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// scopeRule returns a *scope.Error if a request is outside a scope.
type scopeRule func(s *scope.Scope, req any) error

func anyScope(*scope.Scope, any) error { return nil }

// ruleFor adapts a rule for one kind of request.
func ruleFor[T any](rule func(*scope.Scope, place, T) error) scopeRule {
	return func(s *scope.Scope, req any) error {
		r, ok := req.(T)
		if !ok {
			return s.Refuse("has a scope, and there is no rule for %T", req)
		}
		return rule(s, place{"the request", -1}, r)
	}
}

// withContextual is ruleFor for a request that also has contextual relationships.
func withContextual[T any](rule func(*scope.Scope, place, T) error) scopeRule {
	query := ruleFor(rule)
	contextual := ruleFor(contextualRule)
	return func(s *scope.Scope, req any) error { return cmp.Or(query(s, req), contextual(s, req)) }
}

// storeOr is for a method that touches only the store in store_id, if that is set.
func storeOr(main scopeRule) scopeRule {
	return func(s *scope.Scope, req any) error {
		if r, ok := req.(storeRequest); ok && r.GetStoreId() != "" {
			return storeRule(s, place{}, r)
		}
		return main(s, req)
	}
}

// RefuseMethod is the error for a method that scoped keys cannot call.
func RefuseMethod(s *scope.Scope, method string) error {
	return s.Refuse("has a scope; %s requires a key without one", method)
}

// CheckScope refuses a request that is outside a scope, which may be nil.
func CheckScope(s *scope.Scope, method string, req any) error {
	if s == nil {
		return nil
	}
	if rule := PolicyOf(method).Scope; rule != nil {
		return rule(s, req)
	}
	return RefuseMethod(s, method)
}

// CheckCallScope is CheckScope for a call that may select a store with a header. A key has all of a
// store or nothing.
func CheckCallScope(ctx context.Context, s *scope.Scope, method string, req any) error {
	if s == nil {
		return nil
	}
	if id := apiconv.Header(ctx, headers.Store); id != "" && PolicyOf(method).Has(TakesStore) {
		return storeRule(s, place{}, &pembav1.DescribeStoreRequest{StoreId: id})
	}
	return CheckScope(s, method, req)
}

// OutOfScope reports whether err refuses a request because of a scope.
func OutOfScope(err error) bool {
	_, ok := errors.AsType[*scope.Error](err)
	return ok
}
