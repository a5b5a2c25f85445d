package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// The main schema and the stores of these tests have the same names, so every request is valid in each.
const (
	twinViewer = "doc:a#viewer@user:ana"
	twinFilter = "{ resource_type: 'doc' optional_resource_id: 'a' }"
)

// storeHeaderCalls has the messages of each call that takes Pemba-Store. All but the plans delete twinViewer.
var storeHeaderCalls = map[string][]string{
	"/PlanWrite":            {"write { deletes " + twinFilter + " }"},
	"/WriteBulk":            {"options {}", "updates { operation: OPERATION_DELETE relationship `" + twinViewer + "` }"},
	"/DeleteMatching":       {"delete { relationship_filter " + twinFilter + " }"},
	"/DeleteObject":         {"object { object_type: 'doc' object_id: 'a' }"},
	"/ReplaceRelationships": {"options { filters " + twinFilter + " allow_empty: true allow_deletes: true }", "end: true"},
	"/PlanReplacement":      {"options { filters " + twinFilter + " allow_empty: true allow_deletes: true }", "end: true"},
}

// twins is a server with two stores. The key "tenant" has the store own, and "types" the main schema's types.
type twins struct {
	*servertest.ScopeServer
	own, other string
}

func startTwins(t *testing.T) *twins {
	s := &twins{ScopeServer: servertest.StartScopeServer(t, nil)}
	s.Must("root", "/WriteSchema", "schema: 'definition user {} definition doc { relation viewer: user }'")
	s.own = s.createStore()
	s.other = s.createStore()
	s.SetKeys(t, "tenant stores="+s.own, "types types=doc,user")
	s.fill()
	return s
}

func (s *twins) createStore() string {
	created, err := fga.NewOpenFGAServiceClient(s.Conn).CreateStore(servertest.As(s.Ctx, "root"), &fga.CreateStoreRequest{Name: "twin"})
	if err != nil {
		s.Fatal(err)
	}
	s.Must("root", "/WriteAuthorizationModel", "store_id: '"+created.Id+`' schema_version: '1.1'
		type_definitions { type: 'user' }
		type_definitions {
			type: 'doc'
			relations { key: 'viewer' value { this {} } }
			metadata { relations { key: 'viewer' value { directly_related_user_types { type: 'user' } } } }
		}`)
	return created.Id
}

// fill writes twinViewer everywhere.
func (s *twins) fill() {
	s.Must("root", "/WriteRelationships", servertest.TouchText(twinViewer))
	for _, id := range []string{s.own, s.other} {
		s.Must("root", "/Write", "store_id: '"+id+"' writes { on_duplicate: 'ignore' tuple_keys { object: 'doc:a' relation: 'viewer' user: 'user:ana' } }")
	}
}

// expect takes the number of viewers in the stores own and other, and in the main schema.
func (s *twins) expect(after string, want [3]int) {
	s.Helper()
	var got [3]int
	for i, id := range []string{s.own, s.other} {
		page, err := fga.NewOpenFGAServiceClient(s.Conn).Read(servertest.As(s.Ctx, "root"), &fga.ReadRequest{StoreId: id})
		if err != nil {
			s.Fatal(err)
		}
		got[i] = len(page.Tuples)
	}
	got[2] = len(s.Must("root", "/ReadRelationships", "consistency { fully_consistent: true } relationship_filter "+twinFilter))
	if got != want {
		s.Errorf("after %s, the two stores and the main schema have %v viewers, want %v", after, got, want)
	}
}

// call sends Pemba-Store once for each value.
func (s *twins) call(key, method string, values ...string) error {
	ctx := servertest.As(s.Ctx, key)
	for _, value := range values {
		ctx = metadata.AppendToOutgoingContext(ctx, "pemba-store", value)
	}
	m := s.Method(method)
	var requests []proto.Message
	for _, text := range storeHeaderCalls[method] {
		requests = append(requests, servertest.ParseRequest(s, m.Input(), text))
	}
	_, _, err := s.Invoke(ctx, m, requests...)
	return err
}

// TestEveryRPCRefusesOtherSelectors has the calls that do not take the header.
func TestStoreHeader(t *testing.T) {
	s := startTwins(t)
	for method := range storeHeaderCalls {
		for _, c := range []struct {
			key    string
			values []string
			want   codes.Code
		}{
			{"root", []string{""}, codes.InvalidArgument},
			{"root", []string{s.own, s.own}, codes.InvalidArgument},
			{"root", []string{"", s.own}, codes.InvalidArgument},
			{"tenant", []string{s.own, s.other}, codes.InvalidArgument},
			{"tenant", []string{s.other}, codes.PermissionDenied},
			{"tenant", nil, codes.PermissionDenied},
			{"types", []string{s.own}, codes.PermissionDenied},
		} {
			if err := s.call(c.key, method, c.values...); status.Code(err) != c.want {
				t.Errorf("%s by %s with %q: %v, want %s", method, c.key, c.values, err, c.want)
			}
		}
		s.expect("the refusals of "+method, [3]int{1, 1, 1})

		left := 0
		if strings.HasPrefix(method, "/Plan") {
			left = 1
		}
		if err := s.call("tenant", method, s.own); err != nil {
			t.Errorf("%s in the key's store: %v", method, err)
		}
		s.expect(method+" in a store", [3]int{left, 1, 1})
		if err := s.call("types", method); err != nil {
			t.Errorf("%s in the main schema: %v", method, err)
		}
		s.expect(method+" in the main schema", [3]int{left, 1, left})
		s.fill()
	}
}

func TestStoreHeaderRefusesAFilterThatCannotMatch(t *testing.T) {
	s := startTwins(t)
	ctx := metadata.AppendToOutgoingContext(servertest.As(s.Ctx, "root"), "pemba-store", s.own)
	m := s.Method("/DeleteMatching")
	for _, filter := range []string{
		"resource_type: 'dco'",
		"resource_type: 'doc' optional_relation: 'veiwer'",
		"resource_type: 'doc' optional_resource_id: '*'",
		"optional_subject_filter { subject_type: 'usr' }",
		"optional_subject_filter { subject_type: 'doc' optional_subject_id: '*' optional_relation { relation: 'viewer' } }",
	} {
		_, _, err := s.Invoke(ctx, m, servertest.ParseRequest(s, m.Input(), "delete { relationship_filter { "+filter+" } }"))
		if err == nil || !strings.Contains(err.Error(), "no tuple") {
			t.Errorf("%s: %v", filter, err)
		}
	}
}

func TestStoreHeaderOverHTTP(t *testing.T) {
	s := startTwins(t)
	const body = `{"delete":{"relationshipFilter":{"resourceType":"doc","optionalResourceId":"a"}}}`
	for _, header := range []string{"Pemba-Store", "Grpc-Metadata-Pemba-Store"} {
		for _, c := range []struct {
			key    string
			values []string
			status int
			left   int // in the store own
		}{
			{"root", []string{""}, http.StatusBadRequest, 1},
			{"root", []string{s.own, s.other}, http.StatusBadRequest, 1},
			{"tenant", []string{s.other}, http.StatusForbidden, 1},
			{"types", []string{s.own}, http.StatusForbidden, 1},
			{"root", []string{s.own}, http.StatusOK, 0},
			{"tenant", []string{s.own}, http.StatusOK, 0},
		} {
			name := fmt.Sprintf("%s %q by %s", header, c.values, c.key)
			headers := http.Header{"Authorization": {"Bearer " + c.key}, header: c.values}
			resp, text := s.Web.Do(t, http.MethodPost, "/pemba/v1/transactions/delete-matching", body, headers)
			if resp.StatusCode != c.status {
				t.Errorf("%s: %s %.300s, want %d", name, resp.Status, text, c.status)
			}
			s.expect(name, [3]int{c.left, 1, 1})
			s.fill()
		}
	}
}
