package pembaapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

func TestCompareUpToThePresent(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "one")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", servertest.ComparedSchema))
	written := s.Change("root", "document:a#viewer@user:ana[expiration:"+servertest.StartOfTime.Add(time.Second).Format(time.RFC3339)+"]")
	then := fmt.Sprintf("{ at_exact_snapshot { token: %q } }", s.Replica.Token(written))
	s.Clock.Set(servertest.StartOfTime.Add(2 * time.Second))
	s.Tells("/CompareAccess", "consistency "+then+" revision { fully_consistent: true }", "KIND_LOST")
	s.Tells("/CompareAccess", "revision "+then, "KIND_GAINED")
}

func TestCompareAssertedRelations(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "one")
	s.Change("root", "one/doc:a#viewer@user:ana")
	s.Must("root", "/SaveAssertions", "set { name: 'roles' assertions { text: 'one/doc:b#editor@user:bo' expected: ANSWER_NO } }")
	s.Tells("/CompareAccess", "write {"+servertest.TouchText("one/doc:a#editor@user:ana")+"}", "KIND_GAINED")
}

func TestCompareDeletedStoreWithItsKey(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	id := s.AddTenant("one", "viewer")
	s.SetKeys(t, "one stores="+id)
	request := fmt.Sprintf("store_id: %q revision { at_exact_snapshot { token: %q } }", id, s.Replica.Token(s.Replica.Head()))
	s.Must("root", "/DeleteStore", fmt.Sprintf("store_id: %q", id))
	s.Tells("/CompareAccess", request, "NotFound")
}
