package bench_test

import (
	"context"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"golang.org/x/oauth2"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	adaEmail        = "ada@acme.example"
	serviceCallback = "http://127.0.0.1:1/callback" // never called
)

// BenchmarkCredentials measures the same call with each kind of credential, over gRPC with TLS.
// "check" is a small check, relative to a preshared key. An access token cannot make checks,
// so "portal" measures GetMe, relative to a session: for a key, GetMe has far less to read.
func BenchmarkCredentials(b *testing.B) {
	binary := program(b)
	cert := newCertificate(b)
	flags := []string{"--portal", "--tls-cert", cert.file, "--tls-key", cert.keyFile}
	check := func(name string, d *deployment, token, user string) workload {
		client := v1.NewPermissionsServiceClient(d.dial(b, cert.client, token))
		request := &v1.CheckPermissionRequest{
			Consistency: servertest.ConsistencyModes["fully_consistent"],
			Resource:    &v1.ObjectReference{ObjectType: "company", ObjectId: "acme"},
			Permission:  "sign_in",
			Subject:     &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
		}
		return workload{name, d, func(*rand.Rand) error {
			_, err := client.CheckPermission(context.Background(), request)
			return err
		}}
	}

	mutual := deploy(b, binary, 1, slices.Concat(flags, []string{"--tls-client-ca", cert.file})...)
	user, _ := foundCompany(b, mutual.dial(b, cert.client, ""))
	certified := check("certificate", mutual, "", user)

	d := deploy(b, binary, 1, slices.Concat(flags, []string{"--grpc-preshared-key", routeKey})...)
	user, session := foundCompany(b, d.dial(b, cert.client, routeKey))
	machine, err := portalv1.NewSessionServiceClient(d.dial(b, cert.client, session)).CreateMyToken(b.Context(), &portalv1.CreateMyTokenRequest{Name: "script"})
	must(b, err)
	checks := []workload{check("key", d, routeKey, user), certified, check("session", d, session, user), check("machine", d, machine.Token, user)}
	b.Run("check", func(b *testing.B) { compareWorkloads(b, checks...) })

	getMe := func(name, token string) workload {
		client := portalv1.NewSessionServiceClient(d.dial(b, cert.client, token))
		return workload{name, d, func(*rand.Rand) error {
			_, err := client.GetMe(context.Background(), &portalv1.GetMeRequest{})
			return err
		}}
	}
	b.Run("portal", func(b *testing.B) {
		compareWorkloads(b, getMe("session", session), getMe("machine", machine.Token), getMe("access", accessToken(b, d, cert, session)))
	})
}

// foundCompany creates a company whose administrator owns a subscription and observes the
// installation. It returns her id and her session.
func foundCompany(b *testing.B, conn *grpc.ClientConn) (user, session string) {
	ctx := b.Context()
	operators := portalv1.NewOperatorServiceClient(conn)
	testenv.Eventually(b, "the portal is installed", func() bool {
		_, err := operators.ListOperators(ctx, &portalv1.ListOperatorsRequest{})
		return err == nil
	})
	company, err := operators.CreateCompany(ctx, &portalv1.CreateCompanyRequest{Id: "acme", Name: "Acme", AdministratorEmail: adaEmail, AdministratorGivenName: "Ada"})
	must(b, err)
	signedIn, err := portalv1.NewSessionServiceClient(conn).RedeemLink(ctx, &portalv1.RedeemLinkRequest{Token: path.Base(company.ActivationLink), Password: "Ada-counts-27-sheep"})
	must(b, err)
	_, err = operators.CreateSubscription(ctx, &portalv1.CreateSubscriptionRequest{CompanyId: "acme", Service: portalv1.Service_SERVICE_MODELER, Licences: 5, OwnerEmail: adaEmail})
	must(b, err)
	_, err = operators.SetOperator(ctx, &portalv1.SetOperatorRequest{Email: adaEmail, Role: "observer"})
	must(b, err)
	return company.AdministratorId, signedIn.Token
}

// accessToken registers a service and signs the session's user in to it. The token lasts
// five minutes.
func accessToken(b *testing.B, d *deployment, cert certificate, session string) string {
	saved, err := portalv1.NewSettingsServiceClient(d.dial(b, cert.client, session)).SaveClient(b.Context(), &portalv1.SaveClientRequest{
		Service: portalv1.Service_SERVICE_MODELER, Name: "Modeler", RedirectUrls: []string{serviceCallback},
	})
	must(b, err)
	issuer := "https://" + d.httpAddress + "/oidc"
	service := oauth2.Config{
		ClientID: saved.Client.Id, ClientSecret: saved.Secret, RedirectURL: serviceCallback, Scopes: []string{"openid", "offline_access"},
		Endpoint: oauth2.Endpoint{AuthURL: issuer + "/authorize", TokenURL: issuer + "/oauth/token", AuthStyle: oauth2.AuthStyleInHeader},
	}
	transport := &http.Transport{TLSClientConfig: cert.client}
	location, err := url.Parse(service.AuthCodeURL("state"))
	must(b, err)
	for location.Host == d.httpAddress {
		r := &http.Request{URL: location, Header: http.Header{"Cookie": {"__Host-session=" + session}}}
		resp, err := transport.RoundTrip(r)
		must(b, err)
		must(b, resp.Body.Close())
		location, err = resp.Location()
		must(b, err)
	}
	ctx := context.WithValue(b.Context(), oauth2.HTTPClient, &http.Client{Transport: transport})
	tokens, err := service.Exchange(ctx, location.Query().Get("code"))
	must(b, err)
	return tokens.AccessToken
}
