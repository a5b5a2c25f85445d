package portal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// endpointRow is a line of testdata/endpoints.txt.
type endpointRow struct {
	method, who, request string
}

func endpointRows(t testing.TB) []endpointRow {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", "endpoints.txt"))
	if err != nil {
		t.Fatal(err)
	}
	var out []endpointRow
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		parts := strings.SplitN(line, " | ", 3)
		if len(parts) != 3 {
			t.Fatalf("%q has no three parts", line)
		}
		out = append(out, endpointRow{parts[0], parts[1], parts[2]})
	}
	return out
}

// endpoints is the customer's fixture with what only some methods need.
func endpoints(t testing.TB) *fixture {
	f := customers(t)
	made := f.by("model_owner", "DiagramService/CreateDiagram", `{"workspaceId": "$model:sales", "name": "free"}`)
	f.ids["diagram:free"] = made["diagram"].(map[string]any)["id"].(string)
	made = f.by("modeler_service_owner", "GroupService/CreateGroup", `{"name": "empty", "subscriptionId": "$subscription:modeler"}`)
	f.ids["group:empty"] = made["group"].(map[string]any)["id"].(string)
	made = f.by("company_admin", "SettingsService/SaveClient", `{"name": "P", "service": "SERVICE_BI", "redirectUrls": ["https://bi.example/cb"], "public": true}`)
	f.ids["client:portal"] = made["client"].(map[string]any)["id"].(string)
	made = f.by("company_admin", "SettingsService/SaveAuthenticator", `{"name": "O", "issuer": "https://id.example", "clientId": "pemba", "clientSecret": "secret", "domains": ["o.example"]}`)
	f.ids["authenticator:other"] = made["authenticator"].(map[string]any)["id"].(string)
	made = f.by("company_admin", "ScimService/CreateScimToken", `{"name": "Directory"}`)
	f.ids["scim_token:entra"] = made["token"].(map[string]any)["id"].(string)
	f.further()
	f.do(f, operator(f), "OperatorService/SetDomain", `{"companyId": "acme", "domain": "owned.example", "proved": true}`)
	for _, of := range []string{"acme", "globex"} {
		f.portal.config.Resolver.(*zone).publish(f.portal.proof(of, "dns.example"))
	}
	return f
}

// further adds callers that the customer's fixture has none of: somebody who is in Modeler
// by groups in groups alone, and edits a model by one, and those who run the installation.
func (f *fixture) further() {
	for _, name := range []string{"by_group", "runs_installation", "watches_installation"} {
		made := f.by("company_admin", "PeopleService/CreateUser", `{"email": "%s@acme.example", "givenName": %q}`, name, name)
		f.ids["user:"+name] = made["user"].(map[string]any)["id"].(string)
	}
	for i, members := range []string{`{"user": "$user:by_group"}`, `{"group": "$group:further0"}`} {
		made := f.by("company_admin", "GroupService/CreateGroup", `{"name": "further%d", "members": [%s]}`, i, members)
		f.ids[fmt.Sprintf("group:further%d", i)] = made["group"].(map[string]any)["id"].(string)
	}
	f.by("modeler_service_owner", "SubscriptionService/IncludeUsers", `{"id": "$subscription:modeler", "members": [{"group": "$group:further1"}], "role": "user"}`)
	f.by("model_owner", "WorkspaceService/ChangeAccess", `{"id": "$model:sales", "changes": [{"member": {"group": "$group:further1"}, "role": "editor"}]}`)
	for name, role := range map[string]string{"runs_installation": "operator", "watches_installation": "observer"} {
		f.do(f, operator(f), "OperatorService/SetOperator", fmt.Sprintf(`{"email": "%s@acme.example", "role": %q}`, name, role))
	}
}

// everybody returns the names of all people of the fixture, and "" for nobody.
func (f *fixture) everybody() []string {
	names := []string{""}
	for name := range f.ids {
		if name, ok := strings.CutPrefix(name, "user:"); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// spent is a name for repetition that was used for something else: a call with it is
// judged whole, and what it would write is refused.
const spent = "spent"

// dry is the context of a call that somebody makes and that changes nothing.
func (f *fixture) dry(who string) context.Context {
	c := *CallerOf(f.as(who))
	c.IdempotencyKey = spent
	return WithCaller(f.Context(), &c)
}

// spend uses up the name for repetition of somebody.
func (f *fixture) spend(who string) {
	f.Helper()
	if key := CallerOf(f.dry(who)).repeatKey(); key != "" {
		propose(f, f.portal, store.Transaction{Documents: []store.DocumentUpdate{putSealed(key, repeatDoc{Request: "something else"})}})
	}
}

// may says whether somebody has what a line of the table asks for: as the customer's
// table of decisions says, or where it says nothing, the engine.
func (f *fixture) may(v *view, table map[decision]bool, who, terms string) (yes bool) {
	f.Helper()
	for _, alternative := range strings.Split(terms, " or ") {
		all := true
		for _, term := range strings.Split(alternative, " & ") {
			object, permission, _ := strings.Cut(term, "#")
			if object == "own" {
				object = "company:" + CallerOf(f.as(who)).Company
			}
			all = all && f.decided(v, table, object, permission, who)
		}
		yes = yes || all
	}
	return yes
}

func (f *fixture) decided(v *view, table map[decision]bool, object, permission, who string) bool {
	f.Helper()
	if who == "" {
		return false
	}
	if allow, ok := table[decision{resource: object, permission: permission, subject: "user:" + who}]; ok {
		return allow
	}
	allow, err := v.can(f.Context(), f.id("user:"+who), f.object(object), permission)
	if err != nil {
		f.Fatal(err)
	}
	return allow
}

// TestEndpoints calls every method as everybody and as nobody: it does what it is
// asked for exactly where the table of decisions says so.
func TestEndpoints(t *testing.T) {
	f := endpoints(t)
	table := map[decision]bool{}
	for _, d := range decisions(t) {
		allow := d.allow
		d.allow = false
		table[d] = allow
	}
	v, err := f.portal.read(t.Context())
	done(t, err)
	defer v.close()
	for _, who := range f.everybody() {
		f.spend(who)
	}
	calls := 0
	for _, row := range endpointRows(t) {
		for _, who := range f.everybody() {
			calls++
			_, err := f.call(f.dry(who), row.method, row.request)
			want := f.may(v, table, who, row.who)
			if got := f.outcome(who, row, err); got != want {
				t.Errorf("%s as %q: allowed is %t, want %t: %v", row.method, who, got, want, err)
			}
		}
	}
	t.Logf("%d calls", calls)
	f.refusesAfterEnding(endpointRows(t))
}

// refusesAfterEnding ends Modeler, and calls every method that needs a permission in it.
func (f *fixture) refusesAfterEnding(rows []endpointRow) {
	setEnded(f, f.portal, "acme-modeler", true)
	inModeler := regexp.MustCompile(`^(subscription:modeler|model:|diagram:)`)
	reducing := []string{
		"SubscriptionService/ListRetainedRoles", "SubscriptionService/ListSubscriptionUsers", "SubscriptionService/SearchPool",
		"SubscriptionService/RemoveSubscriptionUser", "SubscriptionService/PreviewRemoval",
		"WorkspaceService/ListAccess", "WorkspaceService/ChangeAccess", "WorkspaceService/PreviewAccess",
	}
	for _, row := range rows {
		if !inModeler.MatchString(row.who) || row.method == "GroupService/ListGroups" { // administrators still manage all groups
			continue
		}
		for _, who := range []string{"company_admin", "modeler_service_owner", "model_editor"} {
			if who == "company_admin" && slices.Contains(reducing, row.method) { // TestReduction_AnyStoredRole covers these
				continue
			}
			_, err := f.call(f.dry(who), row.method, row.request)
			if r, ok := errors.AsType[*Error](err); !ok || r.Code != NotAllowed {
				f.Errorf("%s as %q in an ended subscription: %v", row.method, who, err)
			}
		}
	}
}

// outcome says whether a call was allowed, and fails the test when it was refused
// for another reason than that it is not.
func (f *fixture) outcome(who string, row endpointRow, err error) bool {
	f.Helper()
	r, refused := errors.AsType[*Error](err)
	if !refused {
		if err != nil && !errtype.Is[*replica.RetryMismatchError](err) {
			f.Errorf("%s as %q: %v", row.method, who, err)
		}
		return true
	}
	switch {
	case who == "" && r.Code != NotSignedIn:
		f.Errorf("%s as nobody: %v, want that nobody is signed in", row.method, err)
	case f.is("company:globex#pool_user@user:"+who) && strings.Contains(row.request, "$") && r.Code != NotFound && !strings.HasPrefix(row.method, "Operator"):
		f.Errorf("%s with the ids of another company: %v, want that there is none", row.method, err)
	case r.Code == NotAllowed && (r.Permission == "" || !strings.Contains(r.Msg, r.Permission)):
		f.Errorf("%s as %q: %v, which names no permission", row.method, who, err)
	case r.Code == NotAllowed && r.Resource != installation && (len(r.Grantors) == 0 || !strings.Contains(r.Msg, "ask ")):
		f.Errorf("%s as %q: %v, which says nobody who can give the permission", row.method, who, err)
	case r.Code == Rule && r.Rule == "":
		f.Errorf("%s as %q: %v, which names no rule", row.method, who, err)
	}
	return false
}

// TestEndpointsAreListed keeps the table complete.
func TestEndpointsAreListed(t *testing.T) {
	listed := map[string]bool{}
	for _, row := range endpointRows(t) {
		listed[row.method] = true
	}
	for _, name := range newAPI(open(t)).names() {
		if !listed[name] {
			t.Errorf("%s is not in testdata/endpoints.txt: say who may call it", name)
		}
		delete(listed, name)
	}
	for name := range listed {
		t.Errorf("testdata/endpoints.txt has %s, which is not a method", name)
	}
}

// TestForeignIDs calls every method with ids of another company, and with ids that
// nobody has: the answers are the same but for the id.
func TestForeignIDs(t *testing.T) {
	f := endpoints(t)
	f.spend("other_company_admin")
	ctx := f.dry("other_company_admin")
	for _, row := range endpointRows(t) {
		if !placeholder.MatchString(row.request) || strings.HasPrefix(row.method, "Operator") {
			continue
		}
		_, foreign := f.call(ctx, row.method, row.request)
		_, absent := f.call(ctx, row.method, placeholder.ReplaceAllString(row.request, "nobodyhasthisid"))
		if foreign == nil || absent == nil {
			t.Errorf("%s: %v for ids of another company, %v for none", row.method, foreign, absent)
			continue
		}
		if a, b := withoutIDs(f, foreign), withoutIDs(f, absent); a != b || refusal(t, foreign).Code != NotFound || refusal(t, absent).Code != NotFound {
			t.Errorf("%s:\n%s for ids of another company\n%s for ids that nobody has", row.method, a, b)
		}
	}
}

var quoted = regexp.MustCompile(`"[^"]*"`)

func withoutIDs(f *fixture, err error) string {
	text := err.Error()
	for _, id := range f.ids {
		text = strings.ReplaceAll(text, `"`+id+`"`, `"nobodyhasthisid"`)
	}
	return quoted.ReplaceAllString(text, "ID")
}
