package e2e_test

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// lasts reports whether a member accepts Bob's session, without using it.
func (w *credentialWorld) lasts(member *servertest.Harness) bool {
	b := w.on(member, w.held[credSession])
	b.header.Set(headers.Passive, "true")
	return b.get("/portal/v1/me").status == http.StatusOK
}

// storedUse returns the last use of Bob's session that all members know.
func (w *credentialWorld) storedUse() time.Time {
	snap, err := w.leader.Replica.Snapshot(w.Context(), replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		w.Fatal(err)
	}
	defer snap.Close()
	s, err := session.Find(snap, w.held[credSession])
	if err != nil {
		w.Fatal(err)
	}
	return s.Seen
}

// TestIdleTimeout makes one request on a follower shortly before the shortest timeout.
func TestIdleTimeout(t *testing.T) {
	cluster := startCredentialCluster(t)
	for i, c := range []struct {
		name    string
		isUse   bool
		request func(w *credentialWorld) (succeeded bool)
	}{
		{"console", true, func(w *credentialWorld) bool { return w.works(credSession) }},
		{"refresh", true, func(w *credentialWorld) bool {
			form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {w.held[credRefresh]}}
			tokens := w.oauth(w.follower, "oauth/token", form)
			return w.nested(tokens, "expires_in") == 150.0 && tokens.field("refresh_token") != ""
		}},
		{"API call", true, func(w *credentialWorld) bool {
			return w.on(w.follower, w.held[credAccess]).get("/portal/v1/me").status == http.StatusOK
		}},
		{"automatic request", false, func(w *credentialWorld) bool { return w.lasts(w.follower) }},
		{"introspection", false, func(w *credentialWorld) bool {
			return w.nested(w.oauth(w.follower, "oauth/introspect", url.Values{"token": {w.held[credAccess]}}), "active") == true
		}},
		{"revocation", false, func(w *credentialWorld) bool {
			return w.oauth(w.follower, "revoke", url.Values{"token": {w.held[credRefresh]}}).status == http.StatusOK
		}},
		{"reconnection", false, func(w *credentialWorld) bool {
			since := w.nested(w.do(w.ada, http.MethodGet, "me", ""), "readAt", "token").(string)
			w.post(w.ada, "users", "email", "di@"+w.company+".example", "givenName", "Di")
			return !w.openWatch(w.held[credSession], since).Load()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := cluster.world(t, fmt.Sprintf("company%d", i))
			w.setPolicy("idleMinutes", 5)
			w.pass(4 * time.Minute)
			before := w.now().Add(-time.Second)
			if !c.request(w) {
				t.Fatal("the request failed")
			}
			if c.isUse {
				testenv.Eventually(t, "the use is stored", func() bool { return w.storedUse().After(before) })
			}
			w.pass(2 * time.Minute)
			if w.lasts(w.leader) != c.isUse || w.lasts(w.follower) != c.isUse {
				t.Errorf("lasts on the leader: %t, on the follower: %t", w.lasts(w.leader), w.lasts(w.follower))
			}
			w.pass(4 * time.Minute)
			if w.lasts(w.follower) {
				t.Error("the session outlasts the timeout")
			}
		})
	}
}
