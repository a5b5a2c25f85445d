package releases

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const operatorKey = "secret-key-of-operator"

// staff are the initial users, besides the administrator Ada. Lea is deactivated during the setup.
const staff = `email,given_name,surname,job_title
bea@,Bea,Berg,Architect
cai@,Cai,Cole,Analyst
dan@,Dan,Diaz,Clerk
eli@,Eli,Eng,Clerk
fay@,Fay,Fox,Clerk
gus@,Gus,Gray,Director
lea@,Lea,Lund,Architect
`

// company is a customer of one side's portal. The work refers to its addresses as "bea@", and to
// its ids as "<bea>" or "<Claims>".
type company struct {
	side       *side
	id         string
	adminToken string
	scimToken  string

	ids       map[string]string        // by name
	users     map[string]string        // names by id, including deleted users
	resources map[engine.Object]string // names, including those of deleted resources
	workers   []string                 // the ids of a large company's numbered users
}

func newCompany(s *side, id string) *company {
	return &company{
		side:      s,
		id:        id,
		ids:       map[string]string{"company": id},
		users:     map[string]string{},
		resources: map[engine.Object]string{{Type: "company", ID: id}: "company"},
	}
}

// create gives each user another path to access:
//
//	Ada  administrator; owner of both subscriptions, the model Claims and the project Robots
//	Bea  editor of Claims, developer of Robots
//	Cai  in Sales by job title; Sales is in Staff, which is in Modeler and contributes to Claims
//	Dan  in Sales directly; the only owner of the model Budget
//	Eli  in Finance, which is a viewer of Modeler
//	Fay  in no subscription
//	Gus  administrator
//	Lea  editor of Claims, but deactivated
func (c *company) create() error {
	if err := c.signUp(); err != nil {
		return err
	}
	for _, r := range []struct{ path, body, creates string }{
		{"operator/subscriptions", `{"companyId": "<company>", "service": "SERVICE_MODELER", "licences": 20, "ownerEmail": "ada@"}`, "subscription:modeler"},
		{"operator/subscriptions", `{"companyId": "<company>", "service": "SERVICE_AUTOMATION", "licences": 3, "ownerEmail": "ada@"}`, "subscription:automation"},
		{"administrators", `{"userId": "<gus>"}`, ""},
		{"groups", `{"name": "Sales", "members": [{"user": "<dan>"}, {"jobTitle": "<Analyst>"}]}`, "group:Sales"},
		{"groups", `{"name": "Staff", "members": [{"group": "<Sales>"}]}`, "group:Staff"},
		{"groups", `{"name": "Finance", "members": [{"user": "<eli>"}]}`, "group:Finance"},
		{"subscriptions/<modeler>/users", `{"role": "user", "members": [{"user": "<bea>"}, {"user": "<lea>"}, {"group": "<Staff>"}]}`, ""},
		{"subscriptions/<modeler>/users", `{"role": "viewer", "members": [{"group": "<Finance>"}]}`, ""},
		{"subscriptions/<modeler>/workspaces", `{"name": "Claims"}`, "model:Claims"},
		{"subscriptions/<modeler>/workspaces", `{"name": "Budget"}`, "model:Budget"},
		{"subscriptions/<automation>/workspaces", `{"name": "Robots"}`, "project:Robots"},
		{"workspaces/<Budget>/diagrams", `{"name": "Intake"}`, "diagram:Intake"},
		{"workspaces/<Claims>/access", `{"changes": [{"member": {"user": "<bea>"}, "role": "editor"},
			{"member": {"user": "<lea>"}, "role": "editor"}, {"member": {"group": "<Staff>"}, "role": "contributor"}]}`, ""},
		{"workspaces/<Budget>/access", `{"changes": [{"member": {"user": "<dan>"}, "role": "owner"},
			{"member": {"user": "<ada>"}, "presentRole": "owner"}]}`, ""},
		{"workspaces/<Robots>/access", `{"changes": [{"member": {"user": "<bea>"}, "role": "developer", "include": true}]}`, ""},
		{"users/<lea>/deactivate", `{}`, ""},
	} {
		token := c.adminToken
		if strings.HasPrefix(r.path, "operator/") {
			token = operatorKey
		}
		response, err := c.request(token, "POST /portal/v1/"+r.path, c.expand(r.body))
		if err != nil {
			return fmt.Errorf("%s: %w", r.path, err)
		}
		if resourceType, name, ok := strings.Cut(r.creates, ":"); ok {
			c.addResource(resourceType, createdID(resourceType, response), name)
		}
	}
	return nil
}

func createdID(resourceType string, response any) string {
	switch resourceType {
	case "subscription":
		return textField(response, "subscriptionId")
	case "model", "project":
		return textField(response, "workspace", "id")
	}
	return textField(response, resourceType, "id")
}

// signUp creates the company with its users and tokens.
func (c *company) signUp() error {
	ctx, cancel := c.operatorContext()
	defer cancel()
	created, err := portalv1.NewOperatorServiceClient(c.side.conn).CreateCompany(ctx, &portalv1.CreateCompanyRequest{
		Id: c.id, Name: c.id, AdministratorEmail: c.expand("ada@"), AdministratorGivenName: "Ada",
	})
	if err != nil {
		return err
	}
	session, err := portalv1.NewSessionServiceClient(c.side.conn).RedeemLink(ctx, &portalv1.RedeemLinkRequest{
		Token: path.Base(created.ActivationLink), Password: "korrekt Pferd 77 Klammer",
	})
	if err != nil {
		return err
	}
	c.adminToken = session.Token
	token, err := c.request(c.adminToken, "POST /portal/v1/scim-tokens", `{"name": "Directory"}`)
	if err != nil {
		return err
	}
	c.scimToken = textField(token, "secret")
	if err := c.importOverHTTP(c.expand(staff), importOptions{}); err != nil {
		return err
	}
	titles, err := c.request(c.adminToken, "GET /portal/v1/job-titles", "")
	if err != nil {
		return err
	}
	for _, title := range listField(titles, "jobTitles") {
		c.ids[textField(title, "name")] = textField(title, "id")
	}
	return c.refresh()
}

func (c *company) addResource(resourceType, id, name string) {
	c.ids[name] = id
	c.resources[engine.Object{Type: resourceType, ID: id}] = name
}

// refresh learns the users and groups that a step has created, renamed or deleted.
func (c *company) refresh() error {
	users, err := c.list("users", "users")
	if err != nil {
		return err
	}
	for id := range c.users {
		c.users[id] = "a deleted user"
	}
	domain := c.expand("@")
	c.workers = nil
	for _, user := range users {
		id := textField(user, "id")
		name := strings.TrimSuffix(textField(user, "email"), domain)
		if isWorker(name) {
			c.workers = append(c.workers, id)
		}
		if name != "" && isChecked(name) {
			c.users[id] = name
			c.ids[name] = id
		}
	}
	groups, err := c.request(c.adminToken, "GET /portal/v1/groups?paging.size=100", "")
	for _, group := range listField(groups, "groups") {
		c.addResource("group", textField(group, "id"), textField(group, "name"))
	}
	return err
}

// list returns a field of all pages of a list.
func (c *company) list(location, name string) ([]any, error) {
	var all []any
	cursor := ""
	for {
		page, err := c.request(c.adminToken, "GET /portal/v1/"+location+"?paging.size=1000&paging.cursor="+url.QueryEscape(cursor), "")
		if err != nil {
			return nil, err
		}
		all = append(all, listField(page, name)...)
		cursor = textField(page, "page", "next")
		if cursor == "" {
			return all, nil
		}
	}
}

// expand completes the addresses and ids in a text. An address is unique among all companies, so
// each has its own domain.
func (c *company) expand(text string) string {
	pairs := []string{"@", "@" + c.id + ".example"}
	for name, id := range c.ids {
		pairs = append(pairs, "<"+name+">", id)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func (c *company) operatorContext() (context.Context, context.CancelFunc) {
	ctx := metadata.AppendToOutgoingContext(c.side.ctx, "authorization", "Bearer "+operatorKey)
	return context.WithTimeout(ctx, callTimeout)
}

// request sends JSON to a target such as "GET /portal/v1/users/<bea>". An empty response is nil.
func (c *company) request(token, target, body string) (any, error) {
	ctx, cancel := context.WithTimeout(c.side.ctx, callTimeout)
	defer cancel()
	method, location, _ := strings.Cut(c.expand(target), " ")
	request, err := http.NewRequestWithContext(ctx, method, c.side.url+location, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := c.side.do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }()
	values, err := decodeAll(response)
	if err != nil || len(values) == 0 {
		return nil, err
	}
	return values[0], nil
}

// command runs a command as the administrator, and returns its standard output.
func (c *company) command(args ...string) ([]byte, error) {
	all := []string{"--endpoint", c.side.endpoint, "--insecure", "--token", c.adminToken}
	for _, arg := range args {
		all = append(all, c.expand(arg))
	}
	return c.side.local(all...)
}
