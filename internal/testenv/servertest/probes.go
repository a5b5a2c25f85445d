package servertest

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/server"
)

// RPCProbe is one form of a request.
type RPCProbe struct {
	Path, Form string
	InStore    bool
	Request    proto.Message
	Header     []string
}

// String describes the probe in a failure message.
func (p RPCProbe) String() string {
	return fmt.Sprintf("%s (%s, in a store: %t)", p.Path, p.Form, p.InStore)
}

// with returns p with the first of some JSON fields that its request has, or nothing.
func (p RPCProbe) with(form string, fields ...string) []RPCProbe {
	for _, field := range fields {
		if part := p.Request.ProtoReflect().New().Interface(); protojson.Unmarshal([]byte("{"+field+"}"), part) == nil {
			p.Form = form
			p.Request = proto.Clone(p.Request)
			proto.Merge(p.Request, part)
			return []RPCProbe{p}
		}
	}
	return nil
}

// At returns p at a past revision, if it has that form.
func (p RPCProbe) At(token string) []RPCProbe {
	if strings.HasPrefix(p.Path, "/openfga.") {
		p.Form = "past revision"
		p.Header = []string{"pemba-at", token}
		return []RPCProbe{p}
	}
	zed := `{"token": "` + token + `"}`
	return p.with("past revision", `"consistency": {"atExactSnapshot": `+zed+`}`, `"optionalAtRevision": `+zed, `"at": "`+token+`"`)
}

// These do not use the table of RPCs, so that a wrong row fails.
var (
	QueriesPermission = regexp.MustCompile(`Check(Permission|BulkPermissions)?$|Lookup(Resources|ResourcesWhere|Subjects)$|/Expand|/Explain|ListObjects|ListUsers|StoreQuery|CompareAccess|RunAssertions|WriteTransaction`).MatchString
	ServesSets        = regexp.MustCompile(`Rows$|(Lookup|Watch)PermissionSets$|/WatchPermissions$`).MatchString
)

// Crossing is a server with requests that it has answered.
type Crossing struct {
	*ScopeServer
	StoreID string
	Probes  []RPCProbe
}

// Send returns the first response as JSON, which is empty for an accepted watch.
func (s *Crossing) Send(key string, p RPCProbe) (first string, header metadata.MD, err error) {
	ctx, cancel := context.WithCancel(s.Ctx)
	defer cancel()
	stream := s.Begin(ctx, key, p)
	header, _ = stream.Header()
	if header != nil && strings.Contains(p.Path, "/Watch") && key == "baseline" {
		return "", header, nil
	}
	resp := NewMessage(s, s.Methods[p.Path].Output())
	err = stream.RecvMsg(resp)
	return protojson.Format(resp), header, err
}

// Begin sends a probe and returns its stream.
func (s *Crossing) Begin(ctx context.Context, key string, p RPCProbe) grpc.ClientStream {
	stream, err := s.Conn.NewStream(metadata.AppendToOutgoingContext(As(ctx, key), p.Header...), &grpc.StreamDesc{ServerStreams: true}, p.Path)
	if err != nil {
		s.Fatal(err)
	}
	_ = stream.SendMsg(p.Request) // RecvMsg reports the failure
	return stream
}

// Head returns the token of the newest revision.
func (s *Crossing) Head() string { return s.Replica.Token(s.Replica.Head()) }

// StartCrossing starts a server with data, and collects the probes of every method.
func StartCrossing(t *testing.T) *Crossing {
	s := &Crossing{ScopeServer: StartScopeServer(t, func(c *server.Config) { c.Limits.Heartbeat = 20 * time.Millisecond }, "baseline", "narrowed")}
	s.StoreID = s.AddTenant("one", "viewer")
	in := "store_id: '" + s.StoreID + "' "
	s.Must("root", "/DeleteRelationships", "relationship_filter { resource_type: 'one/doc' optional_resource_id: 'one_id' }") // bitmaps need numbers
	s.Must("root", "/WriteRelationships", TouchMany("", 1000))                                                                // ListRows then has a cursor
	s.Must("root", "/Write", in+"writes { tuple_keys { object: 'doc:1' relation: 'viewer' user: 'user:ana' } }")
	s.Must("root", "/WriteFollowed", "follow { resource_type: 'one/doc' permission: 'view' subject_type: 'user' }")
	s.Must("root", "/SaveAssertions", "set { name: 'set' assertions { text: 'one/doc:1#view@user:bo' expected: 1 } }")
	start := s.Head()
	revision := fmt.Sprint(uint64(s.Replica.Head()))
	s.Must("root", "/WriteRelationships", TouchText("one/doc:1#editor@user:cy"))
	for _, path := range slices.Sorted(maps.Keys(s.Methods)) {
		for _, n := range [][3]string{{"one/doc", "view", ""}, {"doc", "viewer", s.StoreID}} {
			p := RPCProbe{Path: path, Form: "first page", InStore: n[2] != ""}
			p.Request = IsolationRequest(t, s.Methods[path], IsolationFields, strings.NewReplacer("TYPE", n[0], "VIEWER", "viewer", "VIEW", n[1], "STORE", n[2], "START", start, "FIRST", revision, "LAST", revision))
			if _, ok := p.Request.(interface{ GetStoreId() string }); p.InStore && !ok {
				continue
			}
			for _, field := range []string{
				`"revision": {"fullyConsistent": true}`, `"optionalLimit": 1`, `"optionalConcreteLimit": 1`,
				`"checks": [{"objectType": "doc", "objectId": "1", "relation": "viewer", "userType": "user", "userId": "ana"}]`,
				`"guards": [{"requirement": "REQUIREMENT_MUST_NOT_HOLD", "resource": {"objectType": "one/doc", "objectId": "1"}, "permission": "view",
					"subject": {"object": {"objectType": "user", "objectId": "bo"}}}]`,
			} {
				p = append(p.with(p.Form, field), p)[0]
			}
			s.addForms(p, start)
		}
	}
	return s
}

// addForms adds the forms of a request that the server answers. Writes and the operators' methods
// are added without a call.
func (s *Crossing) addForms(p RPCProbe, past string) {
	if !QueriesPermission(p.Path) && (Policies()[p.Path].Writes || !HasScopeRule(p.Path, p.Request)) {
		p.Form = "untried"
		s.Probes = append(s.Probes, p)
		return
	}
	p.Header = []string{"pemba-limit", "1"}
	first, header, err := s.Send("baseline", p)
	if err != nil {
		return
	}
	forms := append(p.At(past), p)
	if m := regexp.MustCompile(`"(?:afterResultCursor|cursor)":\s+(\{(?:[^{}]|\{[^{}]*\})*\})`).FindStringSubmatch(first); m != nil {
		forms = append(forms, p.with("cursor", `"optionalCursor": `+m[1], `"optionalStartingAfterCursor": `+m[1])...)
	}
	for _, next := range header.Get("pemba-next") {
		p.Form = "cursor"
		p.Header = []string{"pemba-limit", "1", "pemba-next", next}
		forms = append(forms, p)
	}
	for _, form := range forms {
		if _, _, err := s.Send("baseline", form); err == nil {
			s.Probes = append(s.Probes, form)
		}
	}
}

// Answers requires that a probe still succeeds, unless it was never tried.
func (s *Crossing) Answers(t *testing.T, p RPCProbe) {
	t.Helper()
	if p.Form == "untried" {
		return
	}
	if _, _, err := s.Send("baseline", p); err != nil {
		t.Errorf("%s: %v", p, err)
	}
}
