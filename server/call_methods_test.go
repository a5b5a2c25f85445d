package server_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/importstate"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// rpcProbe is one form of a request.
type rpcProbe struct {
	path, form string
	inStore    bool
	request    proto.Message
	header     []string
}

func (p rpcProbe) String() string {
	return fmt.Sprintf("%s (%s, in a store: %t)", p.path, p.form, p.inStore)
}

// with returns p with the first of some JSON fields that its request has, or nothing.
func (p rpcProbe) with(form string, fields ...string) []rpcProbe {
	for _, field := range fields {
		if part := p.request.ProtoReflect().New().Interface(); protojson.Unmarshal([]byte("{"+field+"}"), part) == nil {
			p.form, p.request = form, proto.Clone(p.request)
			proto.Merge(p.request, part)
			return []rpcProbe{p}
		}
	}
	return nil
}

// at returns p at a past revision, if it has that form.
func (p rpcProbe) at(token string) []rpcProbe {
	if strings.HasPrefix(p.path, "/openfga.") {
		p.form, p.header = "past revision", []string{"pemba-at", token}
		return []rpcProbe{p}
	}
	zed := `{"token": "` + token + `"}`
	return p.with("past revision", `"consistency": {"atExactSnapshot": `+zed+`}`, `"optionalAtRevision": `+zed, `"at": "`+token+`"`)
}

// These do not use the table of RPCs, so that a wrong row fails.
var (
	queriesPermission = regexp.MustCompile(`Check(Permission|BulkPermissions)?$|Lookup(Resources|Subjects)$|/Expand|/Explain|ListObjects|ListUsers|StoreQuery|CompareAccess|RunAssertions|WriteTransaction`).MatchString
	servesSets        = regexp.MustCompile(`Rows$|(Lookup|Watch)PermissionSets$|/WatchPermissions$`).MatchString
)

// crossing is a server with requests that it has answered.
type crossing struct {
	*scopeServer
	storeID string
	probes  []rpcProbe
}

// send returns the first response as JSON, which is empty for an accepted watch.
func (s *crossing) send(key string, p rpcProbe) (first string, header metadata.MD, err error) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	stream := s.begin(ctx, key, p)
	if header, _ = stream.Header(); header != nil && strings.Contains(p.path, "/Watch") && key == "baseline" {
		return "", header, nil
	}
	resp := newMessage(s, s.methods[p.path].Output())
	err = stream.RecvMsg(resp)
	return protojson.Format(resp), header, err
}

func (s *crossing) begin(ctx context.Context, key string, p rpcProbe) grpc.ClientStream {
	stream, err := s.conn.NewStream(metadata.AppendToOutgoingContext(as(ctx, key), p.header...), &grpc.StreamDesc{ServerStreams: true}, p.path)
	if err != nil {
		s.Fatal(err)
	}
	_ = stream.SendMsg(p.request) // RecvMsg reports the failure
	return stream
}

func (s *crossing) head() string { return s.replica.Token(s.replica.Head()) }

func (s *crossing) catchUp() {
	s.must("root", "/ImportTransaction", fmt.Sprintf(`progress { operation: OPERATION_WRITE document_class: DOCUMENT_CLASS_OPEN key: %q value { struct_value {
		fields { key: 'current_as_of' value { string_value: %q } }
		fields { key: 'max_staleness_seconds' value { number_value: 10 } } } } }`, importstate.Key, s.clock.now().Format(time.RFC3339)))
}

func startCrossing(t *testing.T) *crossing {
	s := &crossing{scopeServer: startScopeServer(t, func(c *server.Config) { c.Limits.Heartbeat = 20 * time.Millisecond }, "baseline", "narrowed")}
	s.storeID = s.addTenant("one", "viewer")
	in := "store_id: '" + s.storeID + "' "
	s.must("root", "/DeleteRelationships", "relationship_filter { resource_type: 'one/doc' optional_resource_id: 'one_id' }") // bitmaps need numbers
	s.must("root", "/WriteRelationships", touchMany("", 1000))                                                                // ListRows then has a cursor
	s.must("root", "/Write", in+"writes { tuple_keys { object: 'doc:1' relation: 'viewer' user: 'user:ana' } }")
	s.must("root", "/WriteFollowed", "follow { resource_type: 'one/doc' permission: 'view' subject_type: 'user' }")
	s.must("root", "/SaveAssertions", "set { name: 'set' assertions { text: 'one/doc:1#view@user:bo' expected: 1 } }")
	start, revision := s.head(), fmt.Sprint(uint64(s.replica.Head()))
	s.must("root", "/WriteRelationships", touchText("one/doc:1#editor@user:cy"))
	for _, path := range slices.Sorted(maps.Keys(s.methods)) {
		for _, n := range [][3]string{{"one/doc", "view", ""}, {"doc", "viewer", s.storeID}} {
			p := rpcProbe{path: path, form: "first page", inStore: n[2] != ""}
			p.request = isolationRequest(t, s.methods[path], isolationFields, strings.NewReplacer("TYPE", n[0], "VIEWER", "viewer", "VIEW", n[1], "STORE", n[2], "START", start, "FIRST", revision, "LAST", revision))
			if _, ok := p.request.(interface{ GetStoreId() string }); p.inStore && !ok {
				continue
			}
			for _, field := range []string{
				`"revision": {"fullyConsistent": true}`, `"optionalLimit": 1`, `"optionalConcreteLimit": 1`,
				`"checks": [{"objectType": "doc", "objectId": "1", "relation": "viewer", "userType": "user", "userId": "ana"}]`,
				`"guards": [{"requirement": "REQUIREMENT_MUST_NOT_HOLD", "resource": {"objectType": "one/doc", "objectId": "1"}, "permission": "view",
					"subject": {"object": {"objectType": "user", "objectId": "bo"}}}]`,
			} {
				p = append(p.with(p.form, field), p)[0]
			}
			s.addForms(p, start)
		}
	}
	return s
}

// addForms adds the forms of a request that the server answers. Writes and the operators' methods
// are added without a call.
func (s *crossing) addForms(p rpcProbe, past string) {
	if !queriesPermission(p.path) && (server.Policies()[p.path].Writes || !server.HasScopeRule(p.path, p.request)) {
		p.form = "untried"
		s.probes = append(s.probes, p)
		return
	}
	p.header = []string{"pemba-limit", "1"}
	first, header, err := s.send("baseline", p)
	if err != nil {
		return
	}
	forms := append(p.at(past), p)
	if m := regexp.MustCompile(`"(?:afterResultCursor|cursor)":\s+(\{(?:[^{}]|\{[^{}]*\})*\})`).FindStringSubmatch(first); m != nil {
		forms = append(forms, p.with("cursor", `"optionalCursor": `+m[1], `"optionalStartingAfterCursor": `+m[1])...)
	}
	for _, next := range header.Get("pemba-next") {
		p.form, p.header = "cursor", []string{"pemba-limit", "1", "pemba-next", next}
		forms = append(forms, p)
	}
	for _, form := range forms {
		if _, _, err := s.send("baseline", form); err == nil {
			s.probes = append(s.probes, form)
		}
	}
}

// refuses accepts an error of an item too, as bulk checks and assertions report it.
func (s *crossing) refuses(t *testing.T, p rpcProbe, reason string) {
	t.Helper()
	if first, _, err := s.send("root", p); !strings.Contains(fmt.Sprint(first, err), reason) {
		t.Errorf("%s: got %.200s, %v; want %q", p, first, err, reason)
	}
}

func (s *crossing) answers(t *testing.T, p rpcProbe) {
	t.Helper()
	if p.form == "untried" {
		return
	}
	if _, _, err := s.send("baseline", p); err != nil {
		t.Errorf("%s: %v", p, err)
	}
}

// outdate makes the store or the main schema unfit to decide access, also for open watches.
func (s *crossing) outdate(t *testing.T, inStore bool, reason string, change func()) {
	open := map[string]grpc.ClientStream{}
	for _, p := range s.probes {
		if p.inStore == inStore && servesSets(p.path) && strings.Contains(p.path, "/Watch") {
			open[p.path] = s.begin(s.ctx, "root", p)
			if md, err := open[p.path].Header(); md == nil {
				t.Fatalf("%s: %v", p, err)
			}
		}
	}
	change()
	for _, p := range s.probes {
		if p.inStore == inStore && (queriesPermission(p.path) || servesSets(p.path)) {
			s.refuses(t, p, reason)
		} else if !p.inStore || !inStore {
			s.answers(t, p)
		}
	}
	for path, stream := range open {
		if err := endOfStream(stream); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), reason) {
			t.Errorf("an open %s: %v", path, err)
		}
	}
}

// refusesAt requires that an incomplete revision is refused after the change is complete.
func (s *crossing) refusesAt(t *testing.T, inStore bool, token string) {
	for _, p := range s.probes {
		if p.inStore == inStore && p.form == "past revision" && (queriesPermission(p.path) || inStore && servesSets(p.path)) {
			s.refuses(t, p.at(token)[0], "suspended")
		}
		s.answers(t, p)
	}
}

// suspendedSchema is what the server stores while it suspends one/doc#view.
func suspendedSchema() string {
	state := fmt.Appendf(nil, `{"name": "import", "permissions": ["one/doc#view"], "schema": %q}`, scopeSchema)
	return strings.Replace(scopeSchema, "viewer + editor", "nil", 1) + "\n\ndefinition pemba/write_in_progress {\n\t// " + base64.StdEncoding.EncodeToString(state) + "\n}\n"
}

func (s *crossing) suspend(t *testing.T, text string) {
	if _, err := s.replica.Propose(s.ctx, replica.Proposal{Tx: store.Transaction{Schema: &text}}); err != nil { // clients cannot write the marker
		t.Fatal(err)
	}
	incomplete := s.head()
	for _, p := range s.probes {
		switch {
		case p.inStore || p.form != "first page" && !strings.HasSuffix(p.path, "/CompareAccess"): // they read only a complete revision
			s.answers(t, p)
		case queriesPermission(p.path):
			s.refuses(t, p, "suspended")
		case strings.HasSuffix(p.path, "/ListRows"):
			if first, _, err := s.send("root", p); err != nil || strings.Contains(first, `"rows"`) {
				t.Errorf("%s: got %.200s, %v; want no rows", p, first, err)
			}
		case servesSets(p.path):
			s.answers(t, p)
		}
	}
	if _, err := s.schemas.WriteSchema(metadata.AppendToOutgoingContext(as(s.ctx, "root"), wire.SuspendHeader, "end"), &v1.WriteSchemaRequest{Schema: scopeSchema}); err != nil {
		t.Fatal(err)
	}
	s.refusesAt(t, false, incomplete)
}

// TestEveryRPCInEveryState uses cursors and tokens that were issued before the state began.
func TestEveryRPCInEveryState(t *testing.T) {
	s := startCrossing(t)
	forms := map[string]int{}
	for _, p := range s.probes {
		forms[p.form]++
		forms[p.path]++
	}
	for path, p := range server.Policies() {
		if (p.Decides || p.ServesSets) && (forms[path] == 0 || !queriesPermission(path) && !servesSets(path)) {
			t.Errorf("%s decides access, but this test has no request for it", path)
		}
	}
	if forms["cursor"] < 10 || forms["past revision"] < 30 {
		t.Errorf("only %d cursors and %d past revisions", forms["cursor"], forms["past revision"])
	}
	setStore := func(state string) { s.must("root", "/ImportChanges", "store_id: '"+s.storeID+"' state {"+state+"}") }

	t.Run("narrowed key", func(t *testing.T) {
		s.setKeys(t, "narrowed stores=01ARZ3NDEKTSV4RRFFQ69G5FAV", "baseline")
		testenv.Eventually(t, "the key is narrowed", func() bool {
			_, err := s.ask("narrowed", "/CheckPermission", ownCheck)
			return err != nil
		})
		before := s.replica.Head()
		for _, p := range s.probes {
			if server.IsAnonymous(p.path) || strings.HasSuffix(p.path, "/ListStores") || strings.HasSuffix(p.path, "/ResolveRevision") {
				continue
			}
			if _, _, err := s.send("narrowed", p); err == nil || !strings.Contains(err.Error(), `the key "narrowed"`) && wire.Validate(p.request) == nil {
				t.Errorf("%s: %v", p, err)
			}
		}
		if s.replica.Head() != before {
			t.Error("a refused request was written")
		}
	})
	t.Run("suspended store", func(t *testing.T) {
		s.outdate(t, true, "suspended", func() { setStore("suspended: 'a test'") })
		incomplete := s.head()
		setStore("")
		s.refusesAt(t, true, incomplete)
	})
	t.Run("stale store", func(t *testing.T) {
		setStore(fmt.Sprintf("stale_at { seconds: %d }", s.clock.now().Unix()+5))
		s.outdate(t, true, "stale", func() { s.clock.set(s.clock.now().Add(11 * time.Second)) })
		setStore("")
	})
	t.Run("stale copy", func(t *testing.T) {
		s.catchUp()
		s.outdate(t, false, "is stale", func() { s.clock.set(s.clock.now().Add(11 * time.Second)) })
		s.catchUp()
	})
	t.Run("suspended permission", func(t *testing.T) { s.suspend(t, suspendedSchema()) })
	t.Run("incomplete copy", func(t *testing.T) {
		s.suspend(t, strings.Replace(scopeSchema, "viewer + editor", "nil", 1)+"definition pemba/import_in_progress {}")
	})
}
