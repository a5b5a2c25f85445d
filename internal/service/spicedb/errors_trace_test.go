package spicedb_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

const groupsSchema = `definition user {}
definition group {
	relation member: user | group#member
	relation banned: user
	relation part: group
	permission active = member - banned
	permission in_all_parts = part.all(member)
}`

// errorTrace returns the trace in an error, or "".
func errorTrace(st *status.Status) string {
	for _, d := range st.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok {
			return info.Metadata["debug_trace_proto_text"]
		}
	}
	return ""
}

// chainOf returns the sets of a trace in which each has one sub-problem.
func chainOf(t *testing.T, text string) []string {
	t.Helper()
	info := &v1.DebugInformation{}
	if err := prototext.Unmarshal([]byte(text), info); err != nil {
		t.Fatal(err)
	}
	var chain []string
	for at := info.Check; at != nil; {
		chain = append(chain, fmt.Sprintf("%s:%s#%s", at.Resource.GetObjectType(), at.Resource.GetObjectId(), at.Permission))
		sub := at.GetSubProblems().GetTraces()
		if len(sub) == 0 {
			break
		}
		at = sub[0]
	}
	return chain
}

// TestTraceOfDepth checks that the error of a traced check has the chain that was
// too deep, using a client with the smallest usual limit for headers.
func TestTraceOfDepth(t *testing.T) {
	for _, long := range []string{"", strings.Repeat("long", 50)} {
		h := servertest.StartWithDefaultThresholds(t, nil)
		h.WriteSchema(groupsSchema)
		var chain []string
		for i := range 70 {
			chain = append(chain, fmt.Sprintf("group:%sg%d#member@group:%sg%d#member", long, i, long, i+1))
		}
		h.Write(append(chain, "group:"+long+"g70#member@user:deep")...)
		client := v1.NewPermissionsServiceClient(h.Dial(grpc.WithMaxHeaderListSize(8 << 10)))
		ask := func(traced bool) string {
			t.Helper()
			_, err := client.CheckPermission(context.Background(), &v1.CheckPermissionRequest{
				Resource: servertest.Object(t, "group:"+long+"g0"), Permission: "member", Subject: servertest.Subject(t, "user:deep"), WithTracing: traced,
			})
			if status.Code(err) != codes.FailedPrecondition {
				t.Fatal(err)
			}
			return errorTrace(status.Convert(err))
		}
		if got := ask(false); got != "" {
			t.Errorf("nobody asked for %s", got)
		}
		sets := chainOf(t, ask(true))
		if sets[0] != "group:"+long+"g0#member" || sets[1] != "group:"+long+"g1#member" || !strings.HasPrefix(sets[len(sets)-1], "group:"+long+"g5") {
			t.Errorf("the chain is %v", sets)
		}
		if long == "" && len(sets) < 50 || long != "" && !strings.Contains(strings.Join(sets, " "), " …:") {
			t.Errorf("%d sets: %v", len(sets), sets)
		}
		pairs, err := client.CheckBulkPermissions(context.Background(), &v1.CheckBulkPermissionsRequest{WithTracing: true, Items: []*v1.CheckBulkPermissionsRequestItem{
			{Resource: servertest.Object(t, "group:"+long+"g0"), Permission: "member", Subject: servertest.Subject(t, "user:deep")},
		}})
		if err != nil {
			t.Fatal(err)
		}
		if bulk := chainOf(t, errorTrace(status.FromProto(pairs.Pairs[0].GetError()))); len(bulk) != len(sets) {
			t.Errorf("the item of a bulk check shows %v", bulk)
		}
	}
}

// TestCycleOfLookup checks that the error of a lookup lists the groups of a cycle,
// in the form that clients expect. Only candidates that need a check meet the depth limit.
func TestCycleOfLookup(t *testing.T) {
	h := servertest.StartWithDefaultThresholds(t, nil)
	h.WriteSchema(groupsSchema)
	const ring = 70
	var all []string
	for i := range ring {
		all = append(all, fmt.Sprintf("group:g%d#member@group:g%d#member", i, (i+1)%ring))
	}
	h.Write(append(all, "group:g0#member@user:deep", "group:top#part@group:g1")...)
	lookup := func(debug bool) string {
		t.Helper()
		_, _, err := h.Call(context.Background(), "LookupResources", &v1.LookupResourcesRequest{
			ResourceObjectType: "group", Permission: "in_all_parts", Subject: servertest.Subject(t, "user:deep"), WithDebug: debug,
		})
		if status.Code(err) != codes.FailedPrecondition {
			t.Fatal(err)
		}
		return errorTrace(status.Convert(err))
	}
	if got := lookup(false); got != "" {
		t.Errorf("nobody asked for %s", got)
	}
	got := lookup(true)
	if n := strings.Count(got, "cycle_members:"); n != ring || !strings.Contains(got, `cycle_members:"group:g42#member"`) {
		t.Errorf("%d sets: %s", n, got)
	}
}
