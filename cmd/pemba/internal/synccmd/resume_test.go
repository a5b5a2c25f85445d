package synccmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	"github.com/pemba-authz/pemba/internal/testenv/clienttest"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// proxiedRows fill three messages.
const proxiedRows = 2500

// behindProxy returns a syncer whose calls of a method fall silent and are then reset, each after one
// message. It also returns the token of a revision without rows.
func behindProxy(t *testing.T, method string) (s *syncer, empty string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n, _ := clitest.StartNode(t, &cli.App{Stderr: io.Discard}, clitest.SmallSchema)
	t.Cleanup(func() { must(n.Stop()) })
	stored, err := cli.NewClient(n.Conn).SchemaText(t.Context(), "")
	must(err)
	var grants []client.Relationship
	for i := range proxiedRows {
		grants = append(grants, client.Relationship{
			Resource: client.Object{Type: "document", ID: fmt.Sprint(i)}, Relation: "viewer",
			Subject: client.Subject{Type: "user", ID: "ana"},
		})
		if len(grants) == 500 {
			_, err := client.New(n.Conn).Touch(t.Context(), grants...)
			must(err)
			grants = nil
		}
	}
	endpoint, _ := clitest.ListenAt(t, "127.0.0.1:0", n.Server.Register, n.Server.Options()...)
	dial := func(context.Context) (net.Conn, error) { return net.Dial("tcp", endpoint) }
	proxy := clienttest.NewProxy(t, dial, method, []clienttest.StreamFault{{Messages: 1}, {Messages: 1, Reset: true}}...)
	conn, err := cli.Dial(cli.Access{Endpoint: proxy, Insecure: true})
	must(err)
	var log strings.Builder
	t.Cleanup(func() {
		must(conn.Close())
		if !strings.Contains(log.String(), "no heartbeat for 5s; reconnecting") {
			t.Errorf("the log does not report the silence: %q", &log)
		}
	})
	s = &syncer{app: &cli.App{Stderr: &log}, cl: setsClient{Client: cli.NewClient(conn).ForFollower()}}
	s.follow = []*pembav1.FollowedPermission{{ResourceType: "document", Permission: "viewer", SubjectType: "user"}}
	return s, stored.ReadAt
}

func expectEachRowOnce(t *testing.T, rows []setrows.Row, err error) {
	t.Helper()
	distinct := map[setrows.Key]bool{}
	for _, r := range rows {
		distinct[r.Key] = true
	}
	if err != nil || len(rows) != proxiedRows || len(distinct) != proxiedRows {
		t.Errorf("got %d rows, %d distinct, and %v; want %d", len(rows), len(distinct), err, proxiedRows)
	}
}

func TestLoadResumesBehindProxy(t *testing.T) {
	t.Parallel()
	s, _ := behindProxy(t, "/ListRows")
	var all []setrows.Row
	_, err := s.rows(t.Context(), "", func(rows []setrows.Row) error {
		all = append(all, rows...)
		return nil
	})
	expectEachRowOnce(t, all, err)
}

func TestWatchResumesBehindProxy(t *testing.T) {
	t.Parallel()
	s, empty := behindProxy(t, "/WatchRows")
	w := &syncWatch{syncer: s, stored: setrows.Position{Token: empty}}
	events := s.events(t.Context(), empty)
	deadline := time.After(2 * time.Minute)
	var err error
	for err == nil && len(w.whole) == 0 {
		select {
		case e := <-events:
			err = w.take(t.Context(), &e)
		case <-deadline:
			err = errors.New("the watch hangs")
		}
	}
	expectEachRowOnce(t, w.whole, err)
}
