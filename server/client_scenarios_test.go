package server_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/clienttest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestClientScenarios runs each scenario with both clients.
func TestClientScenarios(t *testing.T) {
	for name, run := range map[string]func(*clientScenario){
		"limited member":      (*clientScenario).limitedMember,
		"all members limited": (*clientScenario).allLimited,
		"hung member":         (*clientScenario).hungMember,
		"impatient caller":    (*clientScenario).impatientCaller,
		"hung watch":          (*clientScenario).hungWatch,
		"key rotation":        (*clientScenario).keyRotation,
		"start of a watch":    (*clientScenario).watchStart,
		"watch without start": (*clientScenario).watchWithoutStart,
		"late copy":           (*clientScenario).lateCopy,
		"refusal by the log":  (*clientScenario).refusalByLog,
		"other refusals":      (*clientScenario).otherRefusals,
		"restarted job":       (*clientScenario).restartedJob,
	} {
		t.Run(name+"/Go", func(t *testing.T) {
			t.Parallel()
			run(&clientScenario{T: t})
		})
		t.Run(name+"/TypeScript", func(t *testing.T) {
			testenv.Long(t, "needs Node.js")
			t.Parallel()
			run(&clientScenario{T: t, typeScript: true})
		})
	}
}

type clientScenario struct {
	*testing.T
	typeScript bool
	do         clienttest.Driver
}

// server starts a node whose buckets refill only when the scenario moves its KeyTime.
func (c *clientScenario) server(keys ...string) *servertest.ScopeServer {
	s := servertest.StartScopeServer(c.T, nil, keys...)
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", clienttest.Schema))
	return s
}

// connect creates a client with the key "app". A server that is repeated acts as several members.
func (c *clientScenario) connect(members ...*servertest.ScopeServer) (links []*clienttest.Link) {
	var addresses []string
	for _, s := range members {
		link := clienttest.NewLink(c.T, c.dialer(s))
		links = append(links, link)
		addresses = append(addresses, link.Address)
	}
	c.start(addresses...)
	return links
}

// dialer connects to the port that the client needs.
func (c *clientScenario) dialer(s *servertest.ScopeServer) func(context.Context) (net.Conn, error) {
	if !c.typeScript {
		return s.Dialer
	}
	return func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(s.URL, "http://"))
	}
}

// start creates a client with the key "app".
func (c *clientScenario) start(addresses ...string) {
	if c.typeScript {
		c.do = clienttest.TypeScript(c.T, "../client/typescript", addresses)
	} else {
		c.do = clienttest.Go(c.T, addresses)
	}
	c.do(clienttest.Step{Do: "key", Key: "app"})
}

func (c *clientScenario) expect(step, code string, ids ...string) clienttest.Result {
	c.Helper()
	got := c.do(clienttest.Step{Do: step})
	if got.Code != code || !slices.Equal(got.IDs, ids) {
		c.Fatalf("%s: got %+v, want %s %v", step, got, code, ids)
	}
	return got
}

// share lets ana view a document, and returns the token.
func (*clientScenario) share(s *servertest.ScopeServer, id string) string {
	written := s.Must("root", "/WriteRelationships", servertest.TouchText("doc:"+id+"#viewer@user:ana"))
	return written[0].(*v1.WriteRelationshipsResponse).WrittenAt.Token
}

// limited starts a server that asks the key "app" to wait.
func (c *clientScenario) limited(seconds int) *servertest.ScopeServer {
	s := c.server("app rate=1")
	s.Must("app", "/CheckBulkPermissions", strings.Repeat("items {"+ownCheck+"} ", seconds))
	return s
}

func (c *clientScenario) limitedMember() {
	limited := c.limited(600)
	c.connect(limited, c.server("app"))
	for range 15 { // longer than the interval of probes
		c.expect("check", "OK")
		time.Sleep(100 * time.Millisecond)
	}
	// On a busy machine, a slow request is followed by a probe.
	if refused := firstKey(limited).Limited; refused > 3 {
		c.Errorf("the limited member was asked %d times", refused)
	}
}

func (c *clientScenario) allLimited() {
	long := c.limited(600)
	c.connect(long, long)
	c.expect("check", "RESOURCE_EXHAUSTED")

	short := c.limited(1)
	c.connect(long, short, long)
	done := make(chan clienttest.Result, 1)
	go func() { done <- c.do(clienttest.Step{Do: "check"}) }()
	testenv.Eventually(c, "the call is refused", func() bool { return firstKey(short).Limited > 0 })
	short.SetKeys(c.T, "app")
	if got := <-done; got.Code != "OK" {
		c.Errorf("after the shortest delay: %+v", got)
	}
}

func (c *clientScenario) hungMember() {
	s := c.server("app")
	c.share(s, "a")
	other := c.server("app")
	c.share(other, "a")
	links := c.connect(s, other)
	links[0].Paused.Store(true)
	for range 2 {
		c.expect("list", "OK", "a")
	}
	links[0].Paused.Store(false)
	c.share(s, "b")
	testenv.Eventually(c, "the member gets calls again", func() bool { return len(c.do(clienttest.Step{Do: "list"}).IDs) == 2 })
	links[0].Paused.Store(true)
	for range 2 {
		c.expect("check", "OK")
	}
}

func (c *clientScenario) impatientCaller() {
	s := c.server("app")
	c.connect(s, s, s)[0].Paused.Store(true)
	streak := 0
	testenv.Eventually(c, "the hung member gets no calls", func() bool {
		streak++
		if c.do(clienttest.Step{Do: "check", AbortMillis: 500}).Code != "OK" {
			streak = 0
		}
		return streak == 6
	})
}

func (c *clientScenario) hungWatch() {
	s := c.server("app")
	links := c.connect(s, s)
	c.do(clienttest.Step{Do: "watch", After: c.share(s, "a")})
	c.share(s, "b")
	c.expect("next", "OK", "b")
	slices.MaxFunc(links, func(a, b *clienttest.Link) int { return int(a.Received.Load() - b.Received.Load()) }).Paused.Store(true)
	c.share(s, "c")
	c.expect("next", "OK", "c")
}

func (c *clientScenario) keyRotation() {
	s := c.server("app")
	c.connect(s)
	start := c.share(s, "a")
	c.do(clienttest.Step{Do: "watch", After: start})
	c.share(s, "b")
	c.expect("next", "OK", "b")
	rotate := func(key string, lines ...string) {
		c.do(clienttest.Step{Do: "key", Key: key})
		ended := func() int { return strings.Count(s.Logs.Text(), "Watch code=") }
		before := ended()
		s.SetKeys(c.T, lines...)
		testenv.Eventually(c, "the server ends the stream", func() bool { return ended() > before })
	}
	rotate("second", "second") // UNAUTHENTICATED
	c.share(s, "c")
	c.expect("next", "OK", "c")
	rotate("third", "third", "second types=user") // PERMISSION_DENIED
	c.share(s, "d")
	c.expect("next", "OK", "d")

	rotate("third")
	c.share(s, "secret")
	if got := c.expect("next", "UNAUTHENTICATED"); got.KeyCalls != 1 {
		c.Errorf("a revoked watch reconnected %d times, want once", got.KeyCalls)
	}
	c.do(clienttest.Step{Do: "key", Key: "third"})
	c.do(clienttest.Step{Do: "watch", After: start})
	if got := c.expect("next", "UNAUTHENTICATED"); got.KeyCalls != 1 {
		c.Errorf("a watch that was never accepted made %d requests, want one", got.KeyCalls)
	}
}

func (c *clientScenario) watchStart() {
	s := c.server("app")
	c.connect(s)
	c.share(s, "before")
	c.do(clienttest.Step{Do: "watch", WithStart: true})
	start := c.expect("next", "OK").Token
	c.share(s, "after")
	c.expect("next", "OK", "after")

	c.connect(s)
	c.do(clienttest.Step{Do: "watch", After: start})
	c.expect("next", "OK", "after")
}

// A plain watch begins with a real change, unless it has to give up before one.
func (c *clientScenario) watchWithoutStart() {
	s := c.server("app rate=1")
	c.connect(s)
	first := make(chan clienttest.Result, 1)
	watch := func() {
		opened := firstKey(s).Allowed + 2 // its revision and its stream
		c.do(clienttest.Step{Do: "watch"})
		go func() { first <- c.do(clienttest.Step{Do: "next"}) }()
		testenv.Eventually(c, "the watch is open", func() bool {
			s.KeyTime.Move(time.Second)
			return firstKey(s).Allowed == opened
		})
	}
	watch()
	c.share(s, "a")
	if got := <-first; !slices.Equal(got.IDs, []string{"a"}) {
		c.Fatalf("the first change is %+v", got)
	}

	watch()
	time.Sleep(1500 * time.Millisecond) // an idle checkpoint must not be reported
	s.KeyTime.Move(time.Second)
	s.Must("app", "/CheckBulkPermissions", strings.Repeat("items {"+ownCheck+"} ", 600))
	if len(first) > 0 {
		c.Fatalf("an idle watch yielded %+v", <-first)
	}
	s.SetKeys(c.T, "app rate=1 writes=doc") // the watch must reconnect, and cannot pay for it
	start := (<-first).Token
	c.expect("next", "RESOURCE_EXHAUSTED")
	c.share(s, "missed")
	c.do(clienttest.Step{Do: "key", Key: "root"})
	c.do(clienttest.Step{Do: "watch", After: start})
	c.expect("next", "OK", "missed")
}

func TestGoWatchBehindProxy(t *testing.T) {
	t.Parallel()
	c := &clientScenario{T: t}
	s := c.server("app")
	faults := []clienttest.StreamFault{{}, {Messages: 1, Reset: true}, {Messages: 3}}
	c.start(clienttest.NewProxy(t, s.Dialer, "/Watch", faults...))
	c.do(clienttest.Step{Do: "watch", After: c.share(s, "a")})
	for _, id := range []string{"b", "c", "d"} {
		c.share(s, id)
		c.expect("next", "OK", id)
	}
}
