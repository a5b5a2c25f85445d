package pembaapi_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// suspendedByChange is the encoding of 0.4.0.
func suspendedByChange(original, rule, permission string) string {
	state := fmt.Appendf(nil, `{"name":"import","input":"21-0badf00d","permissions":[%q],"schema":%q}`, permission, original)
	return strings.Replace(original, rule, "nil", 1) + "\n\ndefinition pemba/write_in_progress {\n\t// " + base64.StdEncoding.EncodeToString(state) + "\n}\n"
}

func operatorPage(s *servertest.Stepper, path string) *httptest.ResponseRecorder {
	page := httptest.NewRecorder()
	s.Server.MetricsHandler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, path, nil))
	return page
}

// wantSuspensions compares the status, the list and the metric with the causes of the main schema.
func wantSuspensions(t *testing.T, s *servertest.Stepper, causes ...string) {
	t.Helper()
	status, err := pembav1.NewClusterServiceClient(s.Conn).Status(t.Context(), &pembav1.StatusRequest{})
	s.Require(err)
	list, err := pembav1.NewSuspensionServiceClient(s.Conn).ListSuspensions(t.Context(), &pembav1.ListSuspensionsRequest{})
	s.Require(err)
	for _, shown := range [][]*pembav1.Suspension{status.Suspensions, list.Suspensions} {
		var got []string
		for _, d := range shown {
			got = append(got, strings.ToLower(strings.TrimPrefix(d.Cause.String(), "CAUSE_")))
		}
		if !slices.Equal(got, causes) {
			t.Errorf("the suspensions are %v, want %v", shown, causes)
		}
	}
	metrics := operatorPage(s, "/metrics").Body.String()
	for _, cause := range []string{"change", "import", "restore"} {
		value := 0
		if slices.Contains(causes, cause) {
			value = 1
		}
		if line := fmt.Sprintf("pemba_suspensions{cause=%q,target=\"schema\"} %d\n", cause, value); !strings.Contains(metrics, line) {
			t.Errorf("the metrics lack %s", line)
		}
	}
	if ready := operatorPage(s, "/readyz"); ready.Code != http.StatusOK {
		t.Errorf("the node is not ready: %s", ready.Body)
	}
}

func TestEveryEncodingIsShownAndEnds(t *testing.T) {
	const rule = "viewer - banned"
	restoring := bannedGroupsSchema + importstate.RestoreMarker
	copying := strings.Replace(bannedGroupsSchema, "= owner", "= nil", 1) + "\n\ndefinition pemba/import_in_progress {}"
	for name, c := range map[string]struct {
		stored        string
		before, after []string
	}{
		"change":              {suspendedByChange(bannedGroupsSchema, rule, "document#view"), []string{"change"}, nil},
		"restore":             {restoring, []string{"restore"}, nil},
		"change in a restore": {suspendedByChange(restoring, rule, "document#view"), []string{"restore", "change"}, nil},
		"change in an import": {suspendedByChange(copying, rule, "document#view"), []string{"import", "change"}, []string{"import"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := startBannedGroups(t, 4)
			wantSuspensions(t, s)
			_, err := s.Replica.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Schema: &c.stored}})
			s.Require(err)
			wantSuspensions(t, s, c.before...)
			_, refused := s.Schemas.WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: bannedGroupsSchema})
			for _, err := range []error{refused, checkError(s, "view")} {
				if servertest.PembaReason(err) != "SUSPENDED" || c.after == nil && !strings.Contains(err.Error(), "pemba schema end-suspension") {
					t.Errorf("want the reason and the command: %v", err)
				}
			}

			client := pembav1.NewSuspensionServiceClient(s.Conn)
			r, err := client.EndSuspension(t.Context(), &pembav1.EndSuspensionRequest{})
			s.Require(err)
			if len(r.Ended) != len(c.before)-len(c.after) {
				t.Errorf("ended %v", r.Ended)
			}
			wantSuspensions(t, s, c.after...)

			head := s.Replica.Head()
			r, err = client.EndSuspension(t.Context(), &pembav1.EndSuspensionRequest{})
			if len(r.GetEnded()) > 0 || s.Replica.Head() != head {
				t.Errorf("the second call wrote something: %v", r)
			}
			if c.after != nil { // the permissions would be nil
				s.Fails(err, codes.FailedPrecondition, "pemba schema write FILE")
				s.WriteSchema(bannedGroupsSchema)
				wantSuspensions(t, s)
			} else {
				s.Require(err)
			}
			s.Require(checkError(s, "view"))
			if text := worldAt(s.Harness, s.Replica.Head()).Schema; text != bannedGroupsSchema {
				t.Errorf("the schema is not the original:\n%s", text)
			}
		})
	}
}

// TestNothingIsSuspendedUnasked loads an empty store, whose permission grants nothing yet.
func TestNothingIsSuspendedUnasked(t *testing.T) {
	s := servertest.StartStepper(t, 1)
	s.WriteSchema(`definition user {}
		definition doc {
			relation one: user
			relation other: user
			permission either = (one - other) + (other - one)
		}`)
	head := s.Replica.Head()
	err := writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{BatchSize: 1}, "doc:a#one@user:ana", "doc:a#other@user:ana")
	for _, offer := range []string{"--suspend", "--unordered", "neither the old nor the new state allows"} {
		s.Fails(err, codes.FailedPrecondition, offer)
	}
	if servertest.PembaReason(err) != "NO_SAFE_ORDER" || s.Replica.Head() != head {
		t.Errorf("want NO_SAFE_ORDER before any write: %v", err)
	}
}

func TestScopedKeySeesOnlyItsSuspensions(t *testing.T) {
	s := servertest.StartCrossing(t)
	s.SetKeys(t, "owner types=one/*,user", "other types=two/*,user", "tenant stores="+s.StoreID)
	text := suspendedByChange(servertest.ScopeSchema, "viewer + editor", "one/doc#view")
	if _, err := s.Replica.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Schema: &text}}); err != nil {
		t.Fatal(err)
	}
	s.Must("root", "/ImportChanges", "store_id: '"+s.StoreID+"' state { suspended: 'a test' }")
	for _, c := range []struct {
		key, request    string
		schema, inStore bool
	}{
		{"root", "", true, true},
		{"owner", "", true, false},
		{"other", "", false, false},
		{"tenant", "store_id: '" + s.StoreID + "'", false, true},
	} {
		var answer string
		testenv.Eventually(t, "the key is loaded", func() bool {
			responses, err := s.Ask(c.key, "/ListSuspensions", c.request)
			answer = fmt.Sprint(responses)
			return err == nil
		})
		if strings.Contains(answer, "one/doc") != c.schema || strings.Contains(answer, s.StoreID) != c.inStore {
			t.Errorf("%s sees %s", c.key, answer)
		}
	}
}
