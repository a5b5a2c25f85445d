package aging

import (
	"path"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	administrator = "ada@acme.example"
	password      = "Ada-counts-27-sheep"
)

func (c *clients) createCompany() {
	conn := c.conn()
	company, err := portalv1.NewOperatorServiceClient(conn).CreateCompany(c.ctx, &portalv1.CreateCompanyRequest{
		Id: "acme", Name: "Acme", AdministratorEmail: administrator, AdministratorGivenName: "Ada",
	})
	c.check(err)
	_, err = portalv1.NewSessionServiceClient(conn).RedeemLink(c.t.Context(), &portalv1.RedeemLinkRequest{
		Token: path.Base(company.ActivationLink), Password: password,
	})
	c.check(err)
}

// usePortal leaves two sessions and a failed sign-in behind, changes a user, and creates and
// deletes a group.
func (c *clients) usePortal() {
	conn := c.members[0].pipe.Conn
	anonymous := c.t.Context()
	sessions := portalv1.NewSessionServiceClient(conn)
	_, err := sessions.SignInWithKey(anonymous, &portalv1.SignInWithKeyRequest{Key: servertest.NodeKey})
	c.check(err)
	_, err = sessions.SignIn(anonymous, &portalv1.SignInRequest{Email: c.newID() + "@acme.example", Password: password})
	c.requireCode(err, codes.Unauthenticated)
	session, err := sessions.SignIn(anonymous, &portalv1.SignInRequest{Email: administrator, Password: password})
	c.check(err)
	ctx := withToken(anonymous, session.Token)

	people := portalv1.NewPeopleServiceClient(conn)
	if c.employee == "" {
		created, err := people.CreateUser(ctx, &portalv1.CreateUserRequest{Email: "bo@acme.example", GivenName: "Bo"})
		c.check(err)
		c.employee = created.User.Id
	}
	_, err = people.UpdateUser(c.keyed(ctx), &portalv1.UpdateUserRequest{Id: c.employee, Email: new(c.newID() + "@acme.example"), JobTitle: new(c.newID())})
	c.check(err)
	_, err = people.ListUsers(ctx, &portalv1.ListUsersRequest{})
	c.check(err)

	groups := portalv1.NewGroupServiceClient(conn)
	group, err := groups.CreateGroup(c.keyed(ctx), &portalv1.CreateGroupRequest{Name: c.newID()})
	c.check(err)
	_, err = groups.DeleteGroup(c.keyed(ctx), &portalv1.DeleteGroupRequest{Id: group.Group.Id})
	c.check(err)
}
