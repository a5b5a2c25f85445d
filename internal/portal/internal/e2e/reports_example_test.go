package e2e_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/oauth2"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// exampleService is a portal with the service of docs/portal/services.md.
type exampleService struct {
	*reports
	operators portalv1.OperatorServiceClient
	listen    string
}

// subscriber is one company's subscription to a service.
type subscriber struct {
	*oauth2.Config
	workspace string
	token     string // of the administrator
}

// subscribe creates a subscription with a workspace and a client.
func (s *exampleService) subscribe(admin *browser, company string, service portalv1.Service) subscriber {
	made, err := s.operators.CreateSubscription(s.Context(), &portalv1.CreateSubscriptionRequest{
		CompanyId: company, Service: service, Licences: 5, OwnerEmail: "ada@" + company + ".example",
	})
	s.check(err)
	var created struct{ Workspace struct{ ID string } }
	s.check(json.Unmarshal([]byte(admin.must("/portal/v1/subscriptions/"+made.SubscriptionId+"/workspaces", `{"name": "Claims"}`).body), &created))
	return s.register(admin, service, created.Workspace.ID)
}

func (s *exampleService) register(admin *browser, service portalv1.Service, workspace string) subscriber {
	id, secret := s.service(admin, map[string]any{"service": service.String()})
	config := &oauth2.Config{
		ClientID: id, ClientSecret: secret, RedirectURL: serviceCallback, Scopes: []string{"openid"},
		Endpoint: oauth2.Endpoint{AuthURL: s.url + "/oidc/authorize", TokenURL: s.url + "/oidc/oauth/token"},
	}
	return subscriber{config, workspace, s.accessToken(admin, config)}
}

// accessToken returns "" if the user is denied.
func (s *exampleService) accessToken(b *browser, config *oauth2.Config) string {
	back, err := url.Parse(b.follow(config.AuthCodeURL("s")))
	s.check(err)
	if back.Query().Get("error") == "access_denied" {
		return ""
	}
	token, err := config.Exchange(s.Context(), back.Query().Get("code"))
	s.check(err)
	return token.AccessToken
}

func (s *exampleService) start(clients ...string) {
	binary := filepath.Join(s.TempDir(), "reports")
	if out, err := exec.CommandContext(s.Context(), "go", "build", "-buildvcs=false", "-o", binary, servertest.RepositoryPath(s.T, "examples/reports")).CombinedOutput(); err != nil {
		s.Fatalf("%v\n%s", err, out)
	}
	s.listen = testenv.FreeAddresses(s.T, 1)[0]
	service := exec.CommandContext(s.Context(), binary)
	service.Env = append(os.Environ(), "PEMBA_URL="+s.url, "PEMBA_ENDPOINT="+s.address, "PEMBA_TOKEN="+operatorKey, "CLIENT_ID="+strings.Join(clients, ","), "LISTEN="+s.listen)
	service.Stderr = s.Output()
	testenv.Bind(service)
	s.check(service.Start())
	s.Cleanup(func() { _ = service.Wait() }) // it reports the kill
	testenv.Eventually(s.T, "the service refuses a forged token", func() bool { return strings.Contains(s.ask("forged", "GET /models"), "valid access token") })
}

func (s *exampleService) ask(token, route string) string {
	method, path, _ := strings.Cut(route, " ")
	return s.fetch(token, method, "http://"+s.listen+path)
}

func (s *exampleService) fetch(token, method, address string) string {
	request, err := http.NewRequestWithContext(s.Context(), method, address, nil)
	s.check(err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := s.client.Do(request)
	if err != nil {
		return ""
	}
	body, err := io.ReadAll(response.Body)
	s.check(err)
	s.check(response.Body.Close())
	return strings.TrimSpace(string(body))
}

func (s *exampleService) expect(token, route, want string) {
	s.Helper()
	if got := s.ask(token, route); !strings.Contains(got, want) {
		s.Errorf("%s: got %s, want %s", route, got, want)
	}
}

// lists expects exactly one id, or none.
func (s *exampleService) lists(token, path string, id ...string) {
	s.Helper()
	s.expect(token, "GET "+path, fmt.Sprintf(`"ids":%q`, id))
}

func (s *exampleService) addReader(kind, id, user string) {
	_, err := s.pemba.Touch(s.Context(), client.Relationship{Resource: client.Object{Type: kind, ID: id}, Relation: "reader", Subject: client.Subject{Type: "user", ID: user}})
	s.check(err)
}

// TestReportsExample runs one service for two companies, with real access tokens.
func TestReportsExample(t *testing.T) {
	testenv.Long(t, "compiles a program")
	s := &exampleService{reports: openReports(t)}
	s.operators = portalv1.NewOperatorServiceClient(s.pemba.Conn())
	s.mail("bea@acme.example") // the notice of her inclusion comes first
	globex, err := s.operators.CreateCompany(t.Context(), &portalv1.CreateCompanyRequest{Name: "Globex", AdministratorEmail: "ada@globex.example", AdministratorGivenName: "Ada"})
	s.check(err)
	outsider := s.browser()
	outsider.redeem(s.link("ada@globex.example"), adasPassword)
	const modeler, automation = portalv1.Service_SERVICE_MODELER, portalv1.Service_SERVICE_AUTOMATION
	models := []subscriber{s.register(s.administrator, modeler, s.model), s.subscribe(outsider, "globex", modeler)}
	projects := []subscriber{s.subscribe(s.administrator, "acme", automation), s.subscribe(outsider, "globex", automation)}
	otherService := s.subscribe(s.administrator, "acme", portalv1.Service_SERVICE_AI)
	s.start(models[0].ClientID, models[1].ClientID, projects[0].ClientID, projects[1].ClientID)

	var jobs []string
	for _, own := range projects {
		jobs = append(jobs, strings.Trim(s.ask(own.token, "POST /projects/"+own.workspace+"/jobs"), `"`))
	}
	s.addReader("job", jobs[0], globex.AdministratorId) // grants across companies have no effect
	s.addReader("report", "q3", globex.AdministratorId)
	for own, other := range []int{1, 0} {
		s.lists(models[own].token, "/models", models[own].workspace)
		s.expect(models[own].token, "GET /models/"+models[own].workspace+"/editable", "true")
		s.expect(models[own].token, "GET /models/"+models[other].workspace+"/editable", "false")
		s.lists(projects[own].token, "/projects", projects[own].workspace)
		s.lists(projects[own].token, "/jobs", jobs[own])
		s.expect(projects[own].token, "POST /projects/"+projects[other].workspace+"/jobs", "permission denied")
	}
	s.lists(models[0].token, "/reports", "q3")
	s.lists(models[1].token, "/reports")
	s.expect(otherService.token, "GET /projects", "valid access token")
	s.expect(projects[0].token, "POST /projects/"+otherService.workspace+"/jobs", "permission denied")
	if s.accessToken(outsider, models[0].Config) != "" {
		t.Error("a user has signed in with another company's client")
	}

	s.checkReader(models[0], projects[0], jobs[0])
	s.checkEnding(models[0], models[1])
}

// checkReader follows bea, who has no role on any workspace.
func (s *exampleService) checkReader(models, projects subscriber, job string) {
	s.administrator.must("/portal/v1/subscriptions/acme-automation/users", fmt.Sprintf(`{"members": [{"user": %q}], "role": "user"}`, s.bea))
	s.addReader("job", job, s.bea)
	bea := s.browser()
	bea.signIn("bea@acme.example", beasPassword)
	inModeler := s.accessToken(bea, models.Config)
	inAutomation := s.accessToken(bea, projects.Config)
	s.expect(inModeler, "GET /models/"+s.model+"/editable", "false")
	s.lists(inModeler, "/models")
	s.lists(inModeler, "/reports", "q3")
	s.expect(inAutomation, "POST /projects/"+projects.workspace+"/jobs", "permission denied")
	s.lists(inAutomation, "/jobs", job)
	s.administrator.must("/portal/v1/users/"+s.bea+"/deactivate", "{}")
	s.lists(inModeler, "/reports")
	s.lists(inAutomation, "/jobs")
}

// checkEnding uses tokens that were issued before the subscription ended.
func (s *exampleService) checkEnding(ended, other subscriber) {
	opensModel := func() bool {
		return strings.Contains(s.fetch(ended.token, http.MethodGet, s.url+"/portal/v1/workspaces/"+s.model), s.model)
	}
	_, err := s.operators.EndSubscription(s.Context(), &portalv1.EndSubscriptionRequest{Id: s.subscription})
	s.check(err)
	s.lists(ended.token, "/models")
	s.lists(ended.token, "/reports")
	s.lists(other.token, "/models", other.workspace)
	if opensModel() || s.accessToken(s.administrator, ended.Config) != "" {
		s.Error("the portal accepts or issues a token for an ended subscription")
	}
	_, err = s.operators.ResumeSubscription(s.Context(), &portalv1.ResumeSubscriptionRequest{Id: s.subscription})
	s.check(err)
	s.lists(ended.token, "/reports", "q3")
	if !opensModel() {
		s.Error("the portal refuses the token after resuming")
	}
}
