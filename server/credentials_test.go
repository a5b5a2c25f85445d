package server_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// credential is a column of the tables in docs/portal/sign-in.md.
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
	portalColumns = credentialSet{credSession, credTicket, credLink, credMachine, credCode, credAccess, credRefresh, credScim, credInvitation}
	apiColumns    = credentialSet{credKey, credKeySession, credJWT, keyStream, jwtStream, sessionStream, machineStream}

	keyCreds       = credentialSet{credKey, credKeySession, keyStream}
	serviceCreds   = credentialSet{credCode, credAccess, credRefresh}
	machineCreds   = credentialSet{credMachine, machineStream}
	delegatedCreds = credentialSet{credScim, credInvitation}
	sessionCreds   = slices.Concat(credentialSet{credSession, sessionStream}, serviceCreds)
	signInCreds    = slices.Concat(sessionCreds, credentialSet{credTicket, credLink})
	userCreds      = slices.Concat(signInCreds, machineCreds, delegatedCreds)
)

// Why a credential stays: the numbers of the notes in docs/portal/sign-in.md.
const (
	staysUnrelated = iota + 1
	staysForScripts
	staysWithRole
	staysWithLess
	staysRestricted
	staysUnsigned
)

type stayReasons = map[int]credentialSet

// credentialEvent is a row of the tables.
type credentialEvent struct {
	name   string
	ends   credentialSet
	stays  stayReasons // all others: staysUnrelated
	happen func(w *credentialWorld)
}

const changedPassword = "quite another Phrase 12"

var afterReset = stayReasons{staysForScripts: machineCreds, staysWithRole: delegatedCreds}

var credentialEvents = []credentialEvent{
	{"key removed", keyCreds, nil, func(w *credentialWorld) { w.writeKey(w.T, "") }},
	{"key's role too low for the call", keyCreds, nil, func(w *credentialWorld) {
		w.writeKey(w.T, strings.Replace(w.keyLine, " read ", " check ", 1))
	}},
	{"sign-out", sessionCreds, nil, func(w *credentialWorld) { w.post(w.held[credSession], "session/end") }},
	{"user ends other sessions", signInCreds, afterReset, func(w *credentialWorld) { w.post(w.device, "me/sessions/end") }},
	{"administrator ends all sessions", slices.Concat(signInCreds, machineCreds), stayReasons{staysWithRole: delegatedCreds}, func(w *credentialWorld) {
		w.post(w.ada, "users/"+w.bob+"/sessions/end")
	}},
	{"machine token revoked", machineCreds, nil, func(w *credentialWorld) { w.do(w.device, http.MethodDelete, "me/tokens/"+w.tokenID, "") }},
	{"SCIM token revoked", credentialSet{credScim}, nil, func(w *credentialWorld) { w.do(w.ada, http.MethodDelete, "scim-tokens/"+w.scimID, "") }},
	{"access token revoked", credentialSet{credAccess}, nil, func(w *credentialWorld) {
		w.oauth(w.leader, "revoke", url.Values{"token": {w.held[credAccess]}})
	}},
	{"refresh token revoked", credentialSet{credAccess, credRefresh}, nil, func(w *credentialWorld) {
		w.oauth(w.leader, "revoke", url.Values{"token": {w.held[credRefresh]}})
	}},
	{"client deleted", serviceCreds, nil, func(w *credentialWorld) { w.do(w.ada, http.MethodDelete, "clients/"+w.client, "") }},
	{"signing keys replaced", credentialSet{credAccess}, stayReasons{staysUnsigned: {credCode, credRefresh}}, func(w *credentialWorld) {
		w.post(operatorKey, "operator/signing-keys/replace")
	}},
	{"password changed", signInCreds, afterReset, func(w *credentialWorld) {
		w.post(w.device, "me/password", "present", adasPassword, "password", changedPassword)
		w.do(w.device, http.MethodGet, "me", "")
	}},
	{"password reset", signInCreds, afterReset, func(w *credentialWorld) {
		w.post("", "links/redeem", "token", w.held[credLink], "password", changedPassword)
	}},
	{"password reset, revoking tokens", slices.Concat(signInCreds, machineCreds), stayReasons{staysWithRole: delegatedCreds}, func(w *credentialWorld) {
		w.do("", http.MethodPost, "links/redeem", fmt.Sprintf(`{"token": %q, "password": %q, "revokeTokens": true}`, w.held[credLink], changedPassword))
	}},
	{"second factor changed", credentialSet{credTicket}, nil, func(w *credentialWorld) { w.addFactor() }},
	{"second factor reset", signInCreds, afterReset, func(w *credentialWorld) { w.post(w.ada, "users/"+w.bob+"/factors/reset") }},
	{"recovery by an operator", userCreds, nil, func(w *credentialWorld) {
		w.post(operatorKey, "operator/companies/"+w.company+"/recover", "email", w.email)
	}},
	{"address changed", credentialSet{credLink}, nil, func(w *credentialWorld) {
		w.do(w.ada, http.MethodPatch, "users/"+w.bob, asJSON(w.T, "email", "ro"+w.email))
	}},
	{"operator or observer role removed", credentialSet{sessionStream, machineStream}, stayReasons{staysWithLess: {credSession, credMachine}}, func(w *credentialWorld) {
		w.post(operatorKey, "operator/operators", "email", w.email)
	}},
	{"administrator role removed, even if restored", delegatedCreds, stayReasons{staysWithLess: {credSession, credMachine, credAccess}}, func(w *credentialWorld) {
		w.do(w.ada, http.MethodDelete, "administrators/"+w.bob, "")
		w.post(w.ada, "administrators", "userId", w.bob)
	}},
	{"administrator role and service access removed", slices.Concat(serviceCreds, delegatedCreds), stayReasons{staysWithLess: {credSession, credMachine}}, func(w *credentialWorld) {
		w.do(w.ada, http.MethodDelete, "administrators/"+w.bob, "")
		w.do(w.ada, http.MethodPost, "subscriptions/"+w.company+"-modeler/users:remove", fmt.Sprintf(`{"member": {"user": %q}}`, w.bob))
	}},
	{"deactivated, even if reactivated", userCreds, nil, func(w *credentialWorld) {
		w.post(w.ada, "users/"+w.bob+"/deactivate")
		w.post(w.ada, "users/"+w.bob+"/activate")
	}},
	{"deactivated by SCIM", userCreds, nil, func(w *credentialWorld) {
		w.do(w.held[credScim], http.MethodPatch, "/scim/v2/Users/"+w.bob,
			`{"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": [{"op": "replace", "path": "active", "value": false}]}`)
	}},
	{"deleted by SCIM", userCreds, nil, func(w *credentialWorld) { w.do(w.held[credScim], http.MethodDelete, "/scim/v2/Users/"+w.bob, "") }},
	{"second factor required, but not presented", serviceCreds, stayReasons{staysRestricted: {credSession, sessionStream, credMachine, machineStream}, staysWithRole: delegatedCreds}, func(w *credentialWorld) {
		w.setPolicy("secondFactor", true)
		if w.authorize(w.held[credSession]) != "" || w.authorize(w.device) == "" {
			w.Error("exactly the session with a second factor should enter a service")
		}
	}},
	{"idle beyond a lowered timeout, even if raised again", sessionCreds, nil, func(w *credentialWorld) {
		w.pass(6 * time.Minute)
		w.ada = w.session("session", "email", "ada@"+w.company+".example", "password", adasPassword)
		w.setPolicy("idleMinutes", 5)
		w.setPolicy("idleMinutes", 60)
	}},
	{"lifetime over", slices.Concat(signInCreds, apiColumns, credentialSet{credMachine, credInvitation}), stayReasons{staysWithRole: {credScim}}, func(w *credentialWorld) {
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
			event.happen(w)
			for _, c := range slices.Concat(portalColumns, apiColumns) {
				ends := slices.Contains(event.ends, c)
				if ends && slices.Contains(apiColumns, c) {
					testenv.Eventually(t, "the "+string(c)+" ends", func() bool { return !w.works(c) })
				} else if works := w.works(c); works == ends {
					t.Errorf("%s: works = %t, want %t", c, works, !ends)
				}
			}
		})
	}
}

// credentialTable renders some columns as Markdown. ends is the text for what ends.
func credentialTable(columns credentialSet, ends string) string {
	var b strings.Builder
	b.WriteString("| event |")
	for _, c := range columns {
		b.WriteString(" " + string(c) + " |")
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(columns)) + "\n")
	for _, event := range credentialEvents {
		b.WriteString("| " + event.name + " |")
		for _, c := range columns {
			why := staysUnrelated
			for reason, all := range event.stays {
				if slices.Contains(all, c) {
					why = reason
				}
			}
			cell := fmt.Sprintf("stays (%d)", why)
			if slices.Contains(event.ends, c) {
				cell = "**" + ends + "**"
			}
			b.WriteString(" " + cell + " |")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// TestCredentialsAreDocumented keeps the documentation equal to what TestCredentials checks.
func TestCredentialsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/portal/sign-in.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{credentialTable(portalColumns, "ends at once"), credentialTable(apiColumns, "ends within 2 s")} {
		if !strings.Contains(string(page), "\n\n"+table+"\n") {
			t.Errorf("docs/portal/sign-in.md should contain this table:\n%s", table)
		}
	}
}
