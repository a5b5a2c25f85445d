package server_test

import (
	"fmt"
	"testing"
	"time"
)

func TestCompareUpToThePresent(t *testing.T) {
	s := startScopeServer(t, nil, "one")
	s.must("root", "/WriteSchema", fmt.Sprintf("schema: %q", comparedSchema))
	written := s.change("root", "document:a#viewer@user:ana[expiration:"+startOfTime.Add(time.Second).Format(time.RFC3339)+"]")
	then := fmt.Sprintf("{ at_exact_snapshot { token: %q } }", s.replica.Token(written))
	s.clock.set(startOfTime.Add(2 * time.Second))
	s.tells("/CompareAccess", "consistency "+then+" revision { fully_consistent: true }", "KIND_LOST")
	s.tells("/CompareAccess", "revision "+then, "KIND_GAINED")
}

func TestCompareAssertedRelations(t *testing.T) {
	s := startScopeServer(t, nil, "one")
	s.change("root", "one/doc:a#viewer@user:ana")
	s.must("root", "/SaveAssertions", "set { name: 'roles' assertions { text: 'one/doc:b#editor@user:bo' expected: ANSWER_NO } }")
	s.tells("/CompareAccess", "write {"+touchText("one/doc:a#editor@user:ana")+"}", "KIND_GAINED")
}

func TestCompareDeletedStoreWithItsKey(t *testing.T) {
	s := startScopeServer(t, nil)
	id := s.addTenant("one", "viewer")
	s.setKeys(t, "one stores="+id)
	request := fmt.Sprintf("store_id: %q revision { at_exact_snapshot { token: %q } }", id, s.replica.Token(s.replica.Head()))
	s.must("root", "/DeleteStore", fmt.Sprintf("store_id: %q", id))
	s.tells("/CompareAccess", request, "NotFound")
}
