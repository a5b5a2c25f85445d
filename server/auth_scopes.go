package server

import (
	"github.com/pemba-authz/pemba/server/internal/scope"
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

// storeOr is for a method that touches only the store in store_id, if that is set.
func storeOr(main scopeRule) scopeRule {
	return func(s *scope.Scope, req any) error {
		if r, ok := req.(storeRequest); ok && r.GetStoreId() != "" {
			return storeRule(s, place{}, r)
		}
		return main(s, req)
	}
}

func refuseMethod(s *scope.Scope, method string) error {
	return s.Refuse("has a scope; %s requires a key without one", method)
}

// checkScope refuses a request that is outside a scope, which may be nil.
func checkScope(s *scope.Scope, method string, req any) error {
	if s == nil {
		return nil
	}
	if rule := policyOf(method).scope; rule != nil {
		return rule(s, req)
	}
	return refuseMethod(s, method)
}
