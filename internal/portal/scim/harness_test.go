package scim

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// services are those of the portal by their names, past the network.
type services map[string]any

func (s services) RegisterService(d *grpc.ServiceDesc, service any) { s[d.ServiceName] = service }

func of[S any](s services, name string) S { return s["pemba.portal.v1."+name].(S) }

// office is a company with two administrators and an owner of its Modeler, and a server of
// SCIM that its directory calls.
type office struct {
	*testing.T
	services
	portal        *portal.Portal
	server        *httptest.Server
	admin, second string // ids of the administrators
	subscription  string
	token, id     string // of SCIM
}

func newOffice(t *testing.T) *office {
	t.Helper()
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: log, Store: store.Config{CacheBytes: 1 << 20}})
	o := &office{T: t, services: services{}}
	o.ok(err)
	o.portal, err = portal.Open(portal.Config{Replica: r, Logger: log})
	o.ok(err)
	t.Cleanup(func() {
		o.portal.Close()
		o.ok(r.Verify(context.Background(), nil))
		o.ok(r.Close())
	})
	o.ok(o.portal.Install(t.Context()))
	o.portal.Register(o)
	o.admin = o.company("acme", "ada@acme.example")
	o.second = o.create("zoe@acme.example", "Zoe")
	_, err = of[portalv1.PeopleServiceServer](o.services, "PeopleService").IncludeAdministrator(o.as(o.admin), &portalv1.IncludeAdministratorRequest{UserId: o.second})
	o.ok(err)
	owner := o.create("owen@acme.example", "Owen")
	sub, err := of[portalv1.OperatorServiceServer](o.services, "OperatorService").CreateSubscription(o.operator(), &portalv1.CreateSubscriptionRequest{
		CompanyId: "acme", Service: portalv1.Service_SERVICE_MODELER, Licences: 5, OwnerEmail: "owen@acme.example",
	})
	o.ok(err)
	o.subscription = sub.SubscriptionId
	_ = owner
	o.token, o.id = o.newToken(o.admin)
	o.server = httptest.NewServer(New(Config{Portal: o.portal, Logger: log, URL: "https://portal.example" + Path}))
	t.Cleanup(o.server.Close)
	return o
}

func (o *office) ok(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o *office) operator() context.Context {
	return portal.WithCaller(o.Context(), &portal.Caller{Operator: "ops", Admin: true})
}

func (o *office) as(user string) context.Context {
	return portal.WithCaller(o.Context(), &portal.Caller{Company: "acme", User: user})
}

// company makes a company and returns the id of its administrator.
func (o *office) company(id, admin string) string {
	o.Helper()
	made, err := of[portalv1.OperatorServiceServer](o.services, "OperatorService").CreateCompany(o.operator(), &portalv1.CreateCompanyRequest{
		Id: id, Name: id, AdministratorEmail: admin, AdministratorGivenName: "Ada", NoLink: true,
	})
	o.ok(err)
	return made.AdministratorId
}

// create makes a user in the console, so to say.
func (o *office) create(email, name string) string {
	o.Helper()
	made, err := of[portalv1.PeopleServiceServer](o.services, "PeopleService").CreateUser(o.as(o.admin), &portalv1.CreateUserRequest{Email: email, GivenName: name, NoInvitation: true})
	o.ok(err)
	return made.User.Id
}

func (o *office) newToken(admin string) (secret, id string) {
	o.Helper()
	made, err := of[portalv1.ScimServiceServer](o.services, "ScimService").CreateScimToken(o.as(admin), &portalv1.CreateScimTokenRequest{Name: "Entra ID"})
	o.ok(err)
	return made.Secret, made.Token.Id
}

// object is an answer.
type object = map[string]any

// ask sends a request of the directory. The answer must have the status; it is nil when
// it has no body.
func (o *office) ask(method, path, body string, status int, headers ...string) object {
	o.Helper()
	r, err := http.NewRequestWithContext(o.Context(), method, o.server.URL+Path+path, strings.NewReader(body))
	o.ok(err)
	r.Header.Set("Authorization", "Bearer "+o.token)
	r.Header.Set("Content-Type", mediaType)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := o.server.Client().Do(r)
	o.ok(err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	o.ok(err)
	if resp.StatusCode != status {
		o.Fatalf("%s %s %s: %d, want %d: %s", method, path, body, resp.StatusCode, status, text)
	}
	if len(text) == 0 {
		return nil
	}
	if kind := resp.Header.Get("Content-Type"); !strings.HasPrefix(kind, mediaType) {
		o.Errorf("%s %s: the answer is %s", method, path, kind)
	}
	var out object
	o.ok(json.Unmarshal(text, &out))
	return out
}

// find is a query with a filter; it returns the resources.
func (o *office) find(kind, filter string) []any {
	o.Helper()
	got := o.ask("GET", "/"+kind+"?filter="+url.QueryEscape(filter), "", 200)
	return got["Resources"].([]any)
}

// at returns what stands at a path such as "name.givenName" or "emails.0.value".
func at(value any, path string) any {
	for part := range strings.SplitSeq(path, "/") {
		switch v := value.(type) {
		case object:
			value = v[part]
		case []any:
			if len(v) == 0 {
				return nil
			}
			value = v[int(part[0]-'0')]
		}
	}
	return value
}

func (o *office) is(value any, path string, want any) {
	o.Helper()
	if got := at(value, path); got != want {
		o.Errorf("%s is %v, want %v, in %v", path, got, want, value)
	}
}

// active reports whether somebody may sign in.
func (o *office) active(id string) bool {
	o.Helper()
	u, err := of[portalv1.PeopleServiceServer](o.services, "PeopleService").GetUser(o.as(o.second), &portalv1.GetUserRequest{Id: id})
	o.ok(err)
	return u.User.State != portalv1.UserState_USER_STATE_DEACTIVATED
}
