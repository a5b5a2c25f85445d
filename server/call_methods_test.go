package server_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

func catchUp(s *servertest.Crossing) {
	s.Must("root", "/ImportTransaction", fmt.Sprintf(`progress { operation: OPERATION_WRITE document_class: DOCUMENT_CLASS_OPEN key: %q value { struct_value {
		fields { key: 'current_as_of' value { string_value: %q } }
		fields { key: 'max_staleness_seconds' value { number_value: 10 } } } } }`, importstate.Key, s.Clock.Now().Format(time.RFC3339)))
}

// refuses accepts an error of an item too, as bulk checks and assertions report it.
func refuses(t *testing.T, s *servertest.Crossing, p servertest.RPCProbe, reason string) {
	t.Helper()
	first, _, err := s.Send("root", p)
	if !strings.Contains(fmt.Sprint(first, err), reason) {
		t.Errorf("%s: got %.200s, %v; want %q", p, first, err, reason)
	}
	want := "SUSPENDED"
	if strings.Contains(reason, "stale") {
		want = "STALE_COPY"
	}
	if got := servertest.PembaReason(err); err != nil && got != want {
		t.Errorf("%s: the reason of %v is %q, want %s", p, err, got, want)
	}
}

// outdate makes the store or the main schema unfit to decide access, also for open watches.
func outdate(t *testing.T, s *servertest.Crossing, inStore bool, reason string, change func()) {
	open := map[string]grpc.ClientStream{}
	for _, p := range s.Probes {
		if p.InStore == inStore && servertest.ServesSets(p.Path) && strings.Contains(p.Path, "/Watch") {
			open[p.Path] = s.Begin(s.Ctx, "root", p)
			if md, err := open[p.Path].Header(); md == nil {
				t.Fatalf("%s: %v", p, err)
			}
		}
	}
	change()
	for _, p := range s.Probes {
		if p.InStore == inStore && (servertest.QueriesPermission(p.Path) || servertest.ServesSets(p.Path)) {
			refuses(t, s, p, reason)
		} else if !p.InStore || !inStore {
			s.Answers(t, p)
		}
	}
	for path, stream := range open {
		if err := endOfStream(stream); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), reason) {
			t.Errorf("an open %s: %v", path, err)
		}
	}
}

// refusesAt requires that an incomplete revision is refused after the change is complete.
func refusesAt(t *testing.T, s *servertest.Crossing, inStore bool, token string) {
	for _, p := range s.Probes {
		if p.InStore == inStore && p.Form == "past revision" && (servertest.QueriesPermission(p.Path) || inStore && servertest.ServesSets(p.Path)) {
			refuses(t, s, p.At(token)[0], "suspended")
		}
		s.Answers(t, p)
	}
}

// suspendedSchema is what the server stores while it suspends one/doc#view.
func suspendedSchema() string {
	state := fmt.Appendf(nil, `{"name": "import", "permissions": ["one/doc#view"], "schema": %q}`, servertest.ScopeSchema)
	return strings.Replace(servertest.ScopeSchema, "viewer + editor", "nil", 1) + "\n\ndefinition pemba/write_in_progress {\n\t// " + base64.StdEncoding.EncodeToString(state) + "\n}\n"
}

func suspend(t *testing.T, s *servertest.Crossing, text string) {
	if _, err := s.Replica.Propose(s.Ctx, replica.Proposal{Tx: store.Transaction{Schema: &text}}); err != nil { // clients cannot write the marker
		t.Fatal(err)
	}
	incomplete := s.Head()
	for _, p := range s.Probes {
		usesPresent := p.Form == "first page" || strings.HasSuffix(p.Path, "/CompareAccess") || (p.Form == "cursor" && servertest.QueriesPermission(p.Path))
		switch {
		case p.InStore || !usesPresent: // they read only a complete revision
			s.Answers(t, p)
		case servertest.QueriesPermission(p.Path):
			refuses(t, s, p, "suspended")
		case strings.HasSuffix(p.Path, "/ListRows"):
			if first, _, err := s.Send("root", p); err != nil || strings.Contains(first, `"rows"`) {
				t.Errorf("%s: got %.200s, %v; want no rows", p, first, err)
			}
		case servertest.ServesSets(p.Path):
			s.Answers(t, p)
		}
	}
	if _, err := s.Schemas.WriteSchema(metadata.AppendToOutgoingContext(servertest.As(s.Ctx, "root"), headers.Suspend, "end"), &v1.WriteSchemaRequest{Schema: servertest.ScopeSchema}); err != nil {
		t.Fatal(err)
	}
	refusesAt(t, s, false, incomplete)
}

// TestEveryRPCInEveryState uses cursors and tokens that were issued before the state began.
func TestEveryRPCInEveryState(t *testing.T) {
	s := servertest.StartCrossing(t)
	forms := map[string]int{}
	for _, p := range s.Probes {
		forms[p.Form]++
		forms[p.Path]++
	}
	for path, p := range servertest.Policies() {
		if (p.Decides || p.ServesSets) && (forms[path] == 0 || !servertest.QueriesPermission(path) && !servertest.ServesSets(path)) {
			t.Errorf("%s decides access, but this test has no request for it", path)
		}
	}
	if forms["cursor"] < 10 || forms["past revision"] < 30 {
		t.Errorf("only %d cursors and %d past revisions", forms["cursor"], forms["past revision"])
	}
	setStore := func(state string) { s.Must("root", "/ImportChanges", "store_id: '"+s.StoreID+"' state {"+state+"}") }

	t.Run("narrowed key", func(t *testing.T) {
		s.SetKeys(t, "narrowed stores=01ARZ3NDEKTSV4RRFFQ69G5FAV", "baseline")
		testenv.Eventually(t, "the key is narrowed", func() bool {
			_, err := s.Ask("narrowed", "/CheckPermission", ownCheck)
			return err != nil
		})
		before := s.Replica.Head()
		for _, p := range s.Probes {
			if servertest.IsAnonymous(p.Path) || strings.HasSuffix(p.Path, "/ListStores") || strings.HasSuffix(p.Path, "/ResolveRevision") {
				continue
			}
			if _, _, err := s.Send("narrowed", p); err == nil || !strings.Contains(err.Error(), `the key "narrowed"`) && apiconv.Validate(p.Request) == nil {
				t.Errorf("%s: %v", p, err)
			}
		}
		if s.Replica.Head() != before {
			t.Error("a refused request was written")
		}
	})
	t.Run("suspended store", func(t *testing.T) {
		outdate(t, s, true, "suspended", func() { setStore("suspended: 'a test'") })
		incomplete := s.Head()
		setStore("")
		refusesAt(t, s, true, incomplete)
	})
	t.Run("stale store", func(t *testing.T) {
		setStore(fmt.Sprintf("stale_at { seconds: %d }", s.Clock.Now().Unix()+5))
		outdate(t, s, true, "stale", func() { s.Clock.Set(s.Clock.Now().Add(11 * time.Second)) })
		setStore("")
	})
	t.Run("stale copy", func(t *testing.T) {
		catchUp(s)
		outdate(t, s, false, "is stale", func() { s.Clock.Set(s.Clock.Now().Add(11 * time.Second)) })
		catchUp(s)
	})
	t.Run("suspended permission", func(t *testing.T) { suspend(t, s, suspendedSchema()) })
	t.Run("incomplete copy", func(t *testing.T) {
		suspend(t, s, strings.Replace(servertest.ScopeSchema, "viewer + editor", "nil", 1)+"definition pemba/import_in_progress {}")
	})
}
