package servertest

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/service/rpc"
)

// HasScopeRule reports whether a method has a rule that fits the type of its request.
func HasScopeRule(method string, req any) bool {
	s, err := scope.New("test", scope.Words{Types: []string{"user"}})
	return err == nil && rpc.PolicyOf(method).Scope != nil && !strings.Contains(fmt.Sprint(rpc.CheckScope(s, method, req)), "no rule")
}

// IsAnonymous reports whether a method of the portal needs no credential.
func IsAnonymous(method string) bool {
	return rpc.PolicyOf(method).Has(rpc.Anonymous)
}

// Policy is a row of the table of RPCs.
type Policy struct{ Writes, Decides, ServesSets bool }

// Policies returns the table of RPCs.
func Policies() map[string]Policy {
	all := map[string]Policy{}
	for method, p := range rpc.Policies {
		all[method] = Policy{p.Has(rpc.Writes), p.Has(rpc.Decides), p.Has(rpc.ServesSets)}
	}
	return all
}
