package migratecmd

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// post waits until Pemba's answer at a path of the first store contains a text.
func (m *openFGAMove) post(path, body, want string) {
	m.t.Helper()
	testenv.Eventually(m.t, want+" for "+body, func() bool {
		answer, err := http.Post(m.to.URL+"/stores/"+m.store.id+path, "application/json", strings.NewReader(body))
		if err != nil {
			m.t.Fatal(err)
		}
		defer func() { _ = answer.Body.Close() }()
		text, err := io.ReadAll(answer.Body)
		return err == nil && strings.Contains(string(text), want)
	})
}

func (m *openFGAMove) answers(object, want string) {
	m.t.Helper()
	m.post("/check", `{"tuple_key":{"object":"`+object+`","relation":"reader","user":"user:ana"}}`, want)
}

func (m *openFGAMove) command(args ...string) *importRun {
	return startImport(m.t.Context(), m.t, m.to.Address, args...)
}

// refuse makes the calls of a path fail for good.
func (m *openFGAMove) refuse(path string) {
	m.intercept(path, func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		http.Error(w, `{"code":"validation_error","message":"refused"}`, http.StatusBadRequest)
		return true
	})
}

func TestImportOpenFGATuplesAreTheTruth(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.store.write(oldChange{number: 2, object: "page:raced", user: "user:ana"})
	m.store.write(oldChange{number: 1, object: "page:raced", user: "user:ana", remove: true})
	m.store.write(oldChange{object: "page:a", user: "user:ana"})
	run := m.start("--follow", "--compare-every=20ms")
	run.prints("0 behind")
	m.answers("page:raced", "false")
	m.answers("page:a", "true")
	m.change(func() { m.store.tuples = nil }) // without a change
	m.answers("page:a", "false")
	run.interrupt()
	run.ends(cli.ExitOK, "verified: 1 tuple", "such as page:raced#", "such as page:a#")
}

func TestImportOpenFGAGoesOn(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	m.store.write(oldChange{object: `page:a\u0001`, user: "user:ana"})
	m.store.write(oldChange{object: `page:a\u0001`, user: "user:ana", remove: true})
	m.refuse("/assertions/" + oldID(11))
	m.start().ends(cli.ExitOK, "verified: 1 tuple", "left out: 2", `page:a\x01`, "the assertions of model "+oldID(11))

	other := &oldStore{id: oldID(2), generated: 1}
	m.change(func() { m.stores = append(m.stores, other) })
	m.refuse(other.id + "/changes")
	m.start().ends(cli.ExitRefused, "verified: 1 tuple", "FAILED")
	run := m.start("--follow", "--store", m.store.id, "--store", other.id)
	run.prints("1 of 2 stores not ready")
	if strings.Contains(run.output(), "0 behind") {
		t.Errorf("a store is not copied, but:\n%s", run.output())
	}
	m.change(func() { other.deleted = true })
	run.prints("was deleted at the source")
	m.change(func() { m.store.write(oldChange{object: "page:b", user: "user:ana"}) })
	run.prints("0 behind; 1 applied")
	run.interrupt()
	run.ends(cli.ExitOK)
}

func TestImportOpenFGAUnstorableBan(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	ban := oldChange{object: "page:a", user: `page:b\u0001#reader`}
	m.store.write(ban)
	m.start().ends(cli.ExitNegative, "1 only at the source")
	run := m.start("--follow", "--verify=0")
	run.prints("0 behind")
	m.change(func() { // this model makes it a ban
		m.store.models = append([]string{oldID(13)}, m.store.models...)
		m.store.texts = map[string]string{oldID(13): strings.Replace(oldModel, "can_read: reader", "can_read: [user] but not reader", 1)}
	})
	m.answers("page:a", "may be a ban")
	m.command("openfga", "store", "list").ends(cli.ExitOK, "suspended: ")
	m.command("openfga", "store", "resume").ends(cli.ExitRefused, "--force")
	ban.remove = true
	m.change(func() { m.store.write(ban) })
	m.answers("page:a", "false")
	run.interrupt()
	run.ends(cli.ExitOK)
}

func TestImportOpenFGAVerifiesConditions(t *testing.T) {
	for body, want := range map[string]string{
		`!now && note != note`: "with the context",
		`[` + strings.Repeat("1,", 200) + `1].all(i, i > 0) || now`: "--openfga-max-condition-cost",
		`timestamp(note).getHours("Local") > 1`:                     "only the source can use the newest model",
	} {
		m := newOpenFGAMove(t, 0)
		m.store.texts = map[string]string{oldID(12): strings.Replace(oldModel, `now || note == "always"`, body, 1)}
		m.store.write(oldChange{object: "page:a", user: "user:ana", context: `{"note":"always"}`})
		m.start().ends(cli.ExitNegative, want)
	}
}

func TestImportOpenFGAMaxStaleness(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.store.write(oldChange{object: "page:a", user: "user:ana"})
	m.start("--max-staleness=1m").ends(cli.ExitUsage, "requires --follow")
	for _, lift := range []func() *importRun{
		func() *importRun { return m.start() },
		func() *importRun { return m.command("openfga", "store", "resume") },
	} {
		run := m.start("--follow", "--max-staleness=300ms", "--verify=0")
		run.prints("0 behind")
		m.answers("page:a", "true")
		run.interrupt()
		run.ends(cli.ExitOK)
		m.answers("page:a", "has been stale since")
		lift().ends(cli.ExitOK)
		m.answers("page:a", "true")
	}
}

func TestImportOpenFGADefaultLimit(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	limitedAfter := func(want bool, flags ...string) {
		t.Helper()
		run := m.start(append(flags, "--follow", "--verify=0")...)
		run.prints("0 behind")
		run.interrupt()
		run.ends(cli.ExitOK)
		if got := m.isLimited(); got != want {
			t.Errorf("limited after %v: %t", flags, got)
		}
	}
	limitedAfter(true)
	m.post("/write", `{"writes":{"tuple_keys":[{"object":"page:own","relation":"reader","user":"user:ana"}]}}`, "{}")
	if m.isLimited() {
		t.Error("the default outlasts a client's write")
	}
	limitedAfter(true, "--max-staleness=1h")
	limitedAfter(true)
	limitedAfter(false, "--max-staleness=0")
	limitedAfter(false)
}

func (m *openFGAMove) isLimited() bool {
	conn, err := grpc.NewClient(m.to.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		m.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	d, err := pembav1.NewStoreServiceClient(conn).DescribeStore(m.t.Context(), &pembav1.DescribeStoreRequest{StoreId: m.store.id})
	if err != nil {
		m.t.Fatal(err)
	}
	return d.GetImportState().GetStaleAt() != nil
}

func TestImportOpenFGARestartAfterTheSwitch(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	m.start().ends(cli.ExitOK)
	m.post("/write", `{"writes":{"tuple_keys":[{"object":"page:own","relation":"reader","user":"user:ana"}]}}`, "{}")
	m.start("--follow", "--max-staleness=1m").ends(cli.ExitNegative, "stop answering within 1m")
	run := m.start("--follow", "--verify=0")
	m.change(func() { m.store.write(oldChange{object: "page:late", user: "user:ana"}) })
	m.answers("page:late", "true")
	run.prints("0 behind")
	run.interrupt()
	run.ends(cli.ExitOK)
	m.answers("page:own", "true")
}

func TestImportOpenFGAStoreDeletedBetweenRuns(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	m.start().ends(cli.ExitOK)
	m.change(func() { m.stores = []*oldStore{{id: oldID(2)}} })
	m.start().ends(cli.ExitOK, "warning: store "+m.store.id, "this source does not have it")
}

// TestImportOpenFGAManyStores would take hours if a store waited for its changes to settle.
func TestImportOpenFGAManyStores(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	for i := range 39 {
		m.stores = append(m.stores, &oldStore{id: oldID(100 + i)})
	}
	run := m.start("--follow", "--settle=1h", "--interval=100ms")
	run.prints("0 behind")
	m.change(func() {
		for _, s := range m.stores {
			s.write(oldChange{object: "page:a", user: "user:ana", at: time.Now()})
		}
	})
	run.prints("0 behind; 40 applied")
	run.interrupt()
	run.ends(cli.ExitOK)
	m.start("--store", m.store.id).ends(cli.ExitOK, " 0 changes applied")
}

func TestImportOpenFGAKeepsTokens(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	m.store.write(oldChange{object: "page:new", user: "user:ana", at: time.Now()})
	m.start().ends(cli.ExitOK)
	id := ulid.MustNewDefault(time.Now().Add(-time.Hour))
	for form, want := range map[string]string{
		`{"ulid":"%s","ObjectType":""}`:     `^[^0]*page:new`,
		`%s|`:                               `^[^0]*page:new`,
		`{"ulid":"%s","ObjectType":"page"}`: "invalid_continuation_token",
	} {
		m.serves(m.store.id+"/changes?continuation_token="+base64.URLEncoding.EncodeToString(fmt.Appendf(nil, form, id)), want)
	}
}

func TestImportOpenFGAUnlistedStore(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	m.store.deleted = true // the same to a client as a store that was never created
	run := m.start("--follow", "--store", m.store.id)
	run.prints("0 behind")
	m.change(func() { m.store.write(oldChange{object: "page:b", user: "user:ana"}) })
	m.answers("page:b", "true")
	run.interrupt()
	run.ends(cli.ExitOK, "does not list it", "verified: 1 tuple")

	m.change(func() { m.stores = append(m.stores, &oldStore{id: oldID(2), deleted: true}) }) // without a model
	m.start("--store", oldID(2)).ends(cli.ExitRefused, "404")
}
