package e2e_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// credential is a row of the table in docs/reference/sign-in.md.
type credential string

const (
	credSession    credential = "session"
	credTicket     credential = "ticket"
	credLink       credential = "link"
	credMachine    credential = "machine token"
	credCode       credential = "code"
	credAccess     credential = "access token"
	credRefresh    credential = "refresh token"
	credScim       credential = "SCIM token"
	credInvitation credential = "shown link"

	credKey        credential = "key"
	credKeySession credential = "key session"
	credJWT        credential = "JWT"
	keyStream      credential = "stream of key"
	jwtStream      credential = "stream of JWT"
	sessionStream  credential = "stream of session"
	machineStream  credential = "stream of machine token"
)

type credentialSet = []credential

var (
	portalCreds = credentialSet{credSession, credTicket, credLink, credMachine, credCode, credAccess, credRefresh, credScim, credInvitation}
	apiCreds    = credentialSet{credKey, credKeySession, credJWT, keyStream, jwtStream, sessionStream, machineStream}

	keyCreds       = credentialSet{credKey, credKeySession, keyStream}
	serviceCreds   = credentialSet{credCode, credAccess, credRefresh}
	machineCreds   = credentialSet{credMachine, machineStream}
	delegatedCreds = credentialSet{credScim, credInvitation}
	sessionCreds   = slices.Concat(credentialSet{credSession, sessionStream}, serviceCreds)
	signInCreds    = slices.Concat(sessionCreds, credentialSet{credTicket, credLink})
	userCreds      = slices.Concat(signInCreds, machineCreds, delegatedCreds)
)

// credentialEvent ends some credentials, and must leave all others valid.
type credentialEvent struct {
	name   string
	ends   credentialSet
	phrase string // a regular expression for the event in the manual's column "ends when"
	happen func(w *credentialWorld)
}

const changedPassword = "quite another Phrase 12"

var credentialEvents = []credentialEvent{
	{"key removed", keyCreds, "its line is removed", func(w *credentialWorld) { w.writeKey(w.T, "") }},
	{"key's role too low for the call", keyCreds, "role no longer suffices", func(w *credentialWorld) {
		w.writeKey(w.T, strings.Replace(w.keyLine, " read ", " check ", 1))
	}},
	{"sign-out", sessionCreds, "signs out", func(w *credentialWorld) { w.post(w.held[credSession], "session/end") }},
	{"user ends other sessions", signInCreds, "ends their other sessions", func(w *credentialWorld) { w.post(w.device, "me/sessions/end") }},
	{"administrator ends all sessions", slices.Concat(signInCreds, machineCreds), "ends all sessions", func(w *credentialWorld) {
		w.post(w.ada, "users/"+w.bob+"/sessions/end")
	}},
	{"machine token revoked", machineCreds, "machine token is revoked", func(w *credentialWorld) { w.do(w.device, http.MethodDelete, "me/tokens/"+w.tokenID, "") }},
	{"SCIM token revoked", credentialSet{credScim}, "SCIM token is revoked", func(w *credentialWorld) { w.do(w.ada, http.MethodDelete, "scim-tokens/"+w.scimID, "") }},
	{"access token revoked", credentialSet{credAccess}, "access token is revoked", func(w *credentialWorld) {
		w.oauth(w.leader, "revoke", url.Values{"token": {w.held[credAccess]}})
	}},
	{"refresh token revoked", credentialSet{credAccess, credRefresh}, "refresh token is revoked", func(w *credentialWorld) {
		w.oauth(w.leader, "revoke", url.Values{"token": {w.held[credRefresh]}})
	}},
	{"client deleted", serviceCreds, "client is deleted", func(w *credentialWorld) { w.do(w.ada, http.MethodDelete, "clients/"+w.client, "") }},
	{"signing keys replaced", credentialSet{credAccess}, "signing keys are replaced", func(w *credentialWorld) {
		w.post(operatorKey, "operator/signing-keys/replace")
	}},
	{"password changed", signInCreds, "password changes", func(w *credentialWorld) {
		w.post(w.device, "me/password", "present", adasPassword, "password", changedPassword)
		w.do(w.device, http.MethodGet, "me", "")
	}},
	{"password reset", signInCreds, "password changes", func(w *credentialWorld) {
		w.post("", "links/redeem", "token", w.held[credLink], "password", changedPassword)
	}},
	{"password reset, revoking tokens", slices.Concat(signInCreds, machineCreds), "password changes|--revoke-tokens", func(w *credentialWorld) {
		w.do("", http.MethodPost, "links/redeem", fmt.Sprintf(`{"token": %q, "password": %q, "revokeTokens": true}`, w.held[credLink], changedPassword))
	}},
	{"second factor changed", credentialSet{credTicket}, "factor is reset or changed", func(w *credentialWorld) { w.addFactor() }},
	{"second factor reset", signInCreds, "factor is reset", func(w *credentialWorld) { w.post(w.ada, "users/"+w.bob+"/factors/reset") }},
	{"recovery by an operator", userCreds, "recovered", func(w *credentialWorld) {
		w.post(operatorKey, "operator/companies/"+w.company+"/recover", "email", w.email)
	}},
	{"address changed", credentialSet{credLink}, "address changes", func(w *credentialWorld) {
		w.do(w.ada, http.MethodPatch, "users/"+w.bob, asJSON(w.T, "email", "ro"+w.email))
	}},
	{"operator or observer role removed", credentialSet{sessionStream, machineStream}, "operator or observer role", func(w *credentialWorld) {
		w.post(operatorKey, "operator/operators", "email", w.email)
	}},
	{"administrator role removed, even if restored", delegatedCreds, "administrator role", func(w *credentialWorld) {
		w.do(w.ada, http.MethodDelete, "administrators/"+w.bob, "")
		w.post(w.ada, "administrators", "userId", w.bob)
	}},
	{"administrator role and service access removed", slices.Concat(serviceCreds, delegatedCreds), "administrator role|access to the service", func(w *credentialWorld) {
		w.do(w.ada, http.MethodDelete, "administrators/"+w.bob, "")
		w.do(w.ada, http.MethodPost, "subscriptions/"+w.company+"-modeler/users:remove", fmt.Sprintf(`{"member": {"user": %q}}`, w.bob))
	}},
	{"deactivated, even if reactivated", userCreds, "deactivated", func(w *credentialWorld) {
		w.post(w.ada, "users/"+w.bob+"/deactivate")
		w.post(w.ada, "users/"+w.bob+"/activate")
	}},
	{"deactivated by SCIM", userCreds, "deactivated", func(w *credentialWorld) {
		w.do(w.held[credScim], http.MethodPatch, "/scim/v2/Users/"+w.bob,
			`{"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": [{"op": "replace", "path": "active", "value": false}]}`)
	}},
	{"deleted by SCIM", userCreds, "deleted or recovered", func(w *credentialWorld) { w.do(w.held[credScim], http.MethodDelete, "/scim/v2/Users/"+w.bob, "") }},
	{"second factor required, but not presented", serviceCreds, "required second factor", func(w *credentialWorld) {
		w.setPolicy("secondFactor", true)
		if w.authorize(w.held[credSession]) != "" || w.authorize(w.device) == "" {
			w.Error("exactly the session with a second factor should enter a service")
		}
	}},
	{"idle beyond a lowered timeout, even if raised again", sessionCreds, "idle too long", func(w *credentialWorld) {
		w.pass(6 * time.Minute)
		w.ada = w.session("session", "email", "ada@"+w.company+".example", "password", adasPassword)
		w.setPolicy("idleMinutes", 5)
		w.setPolicy("idleMinutes", 60)
	}},
	{"lifetime over", slices.Concat(signInCreds, apiCreds, credentialSet{credMachine, credInvitation}), "it expires", func(w *credentialWorld) {
		w.pass(366 * 24 * time.Hour)
	}},
}

// TestCredentials uses every credential after every event, on another member than the one
// where the event happened. What the portal ends must fail on the very first call.
func TestCredentials(t *testing.T) {
	testenv.Long(t, "issues every credential for every event in a cluster")
	cluster := startCredentialCluster(t)
	for i, event := range credentialEvents {
		t.Run(event.name, func(t *testing.T) {
			w := cluster.world(t, fmt.Sprintf("company%d", i))
			if !w.works(credAccess) { // the follower now remembers its signature
				t.Fatal("the access token does not work before the event")
			}
			event.happen(w)
			for _, c := range slices.Concat(portalCreds, apiCreds) {
				ends := slices.Contains(event.ends, c)
				if ends && slices.Contains(apiCreds, c) {
					testenv.Eventually(t, "the "+string(c)+" ends", func() bool { return !w.works(c) })
				} else if works := w.works(c); works == ends {
					t.Errorf("%s: works = %t, want %t", c, works, !ends)
				}
			}
		})
	}
}

// A member that has accepted an access token refuses it while its clock is disputed.
func TestClockDisputeSuspendsAccessToken(t *testing.T) {
	testenv.Long(t, "waits for a cluster to compare its clocks")
	var skewed atomic.Value // name of the member whose clock is wrong
	cluster := startCredentialCluster(t, func(c *replica.Config) {
		name := c.Name
		c.MaxClockSkew = 0 // the default
		c.Now = func() time.Time {
			if skewed.Load() == name {
				return time.Now().Add(-24 * time.Hour)
			}
			return time.Now()
		}
	})
	w := cluster.world(t, "acme")
	if !w.works(credAccess) {
		t.Fatal("the access token does not work before the dispute")
	}
	unused := w.exchange(w.leader, w.authorize(w.held[credSession])).field("access_token")
	skewed.Store(w.follower.Replica.Status().Name)
	testenv.Eventually(t, "the clock is disputed", func() bool { return w.follower.Replica.ClockFault() != nil })
	got := w.on(w.follower, w.held[credAccess]).get("/portal/v1/me")
	want := w.on(w.follower, unused).get("/portal/v1/me")
	if got.status == http.StatusOK || got != want {
		t.Errorf("during the dispute, a remembered token gets %v, and an unused one %v", got, want)
	}
	skewed.Store("")
	testenv.Eventually(t, "the dispute is over", func() bool { return w.follower.Replica.ClockFault() == nil })
	if !w.works(credAccess) {
		t.Error("the access token does not work after the dispute")
	}
}

// TestCredentialsAreDocumented requires each credential's row to name exactly the events that
// end it in TestCredentials, directly or by a phrase such as "its session ends".
func TestCredentialsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/sign-in.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range slices.Concat(portalCreds, apiCreds) {
		row := regexp.MustCompile(`(?m)^\| \*\*` + string(c) + `\*\*.*\| (.+) \|`).FindStringSubmatch(string(page))
		if row == nil {
			t.Errorf("docs/reference/sign-in.md has no row for the %s", c)
			continue
		}
		endsWith := func(parent credential) bool {
			return parent != c && strings.Contains(row[1], "its "+string(parent)+" ends")
		}
		for _, event := range credentialEvents {
			stated := regexp.MustCompile(event.phrase).MatchString(row[1]) || slices.ContainsFunc(event.ends, endsWith)
			if ends := slices.Contains(event.ends, c); stated != ends {
				t.Errorf("%s, %s: ends = %t, but docs/reference/sign-in.md says %q", c, event.name, ends, row[1])
			}
		}
	}
}
