//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// standingGrants is how many flags stay granted. A grant thus reaches every copy before it is
// revoked, and a copy that has stopped has both too much and too little.
const standingGrants = 20

// dataset is what the cluster has acknowledged in the main schema or in a store.
type dataset struct {
	name        string // also its schema in PostgreSQL
	storeID     string
	syncMetrics string

	mu               sync.Mutex
	lastID           int
	granted, revoked []string
}

func newDataset(t testing.TB, name string) *dataset {
	return &dataset{name: name, syncMetrics: testenv.FreeAddresses(t, 1)[0]}
}

func (d *dataset) newID() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lastID++
	return fmt.Sprint("f", d.lastID)
}

func (d *dataset) takeOldGrant() (id string, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.granted) <= standingGrants {
		return "", false
	}
	id = d.granted[0]
	d.granted = d.granted[1:]
	return id, true
}

func (d *dataset) acknowledge(id string, grant bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if grant {
		d.granted = append(d.granted, id)
	} else {
		d.revoked = append(d.revoked, id)
	}
}

// accessCopy is a place that every change must reach.
type accessCopy struct {
	name string
	of   *dataset
	read func() (allowed map[string]bool, err error)
}

// compare must not run during a load.
func (c accessCopy) compare() error {
	allowed, err := c.read()
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	kept := slices.DeleteFunc(slices.Clone(c.of.revoked), func(id string) bool { return !allowed[id] })
	missing := slices.DeleteFunc(slices.Clone(c.of.granted), func(id string) bool { return allowed[id] })
	if len(kept)+len(missing) > 0 {
		return fmt.Errorf("%s allows the revoked flags %v, and lacks the granted flags %v", c.name, kept, missing)
	}
	return nil
}

func (r *rehearsal) expectCopies() {
	r.t.Helper()
	r.expect(func() (err error) {
		for _, c := range slices.Concat(r.watchCopies, r.sqlCopies) {
			err = errors.Join(err, c.compare())
		}
		return err
	})
}

// expectChecks checks every flag of the whole rehearsal.
func (r *rehearsal) expectChecks() {
	r.t.Helper()
	web := r.web(r.haproxy)
	for data, api := range map[*dataset]plainAPI{r.main: authZENAPI{web}, r.store: openFGAAPI{web, r.store.storeID}} {
		read := func() (allowed map[string]bool, err error) {
			allowed = map[string]bool{}
			for _, id := range slices.Concat(data.granted, data.revoked) {
				allowed[id], err = api.check(r.t.Context(), id)
				if err != nil {
					return nil, err
				}
			}
			return allowed, nil
		}
		r.expect(accessCopy{"a check in " + data.name, data, read}.compare)
		r.t.Logf("%s: checked %d revocations", data.name, len(data.revoked))
	}
}

// startSync runs the command of the systemd unit.
func (r *rehearsal) startSync(p proxy, data *dataset) {
	settings := r.shipped("systemd/sync.env", "document#view@user", "flag#lit@person", "127.0.0.1:9091", data.syncMetrics)
	args := strings.Fields("sync " + regexp.MustCompile(`SYNC_ARGS="(.*)"`).FindStringSubmatch(settings)[1])
	args = append(args, "--url", r.postgres, "--schema", data.name,
		"--endpoint", p.address, "--ca", r.path("api", "ca.crt"), "--token", r.keys["read"])
	if data.storeID != "" {
		args = append(args, "--store", data.storeID)
	}
	r.spawn("sync-"+data.name, r.nodes[0].program, args...)

	db, err := pgx.Connect(r.t.Context(), r.postgres)
	r.must(err)
	r.t.Cleanup(func() { _ = db.Close(context.Background()) })
	read := func() (allowed map[string]bool, err error) {
		query := "SELECT json_object_agg(id, true) FROM " + data.name + ".flag_lit_keys('person', 'ana') AS id"
		err = db.QueryRow(r.t.Context(), query).Scan(&allowed)
		return allowed, err
	}
	r.sqlCopies = append(r.sqlCopies, accessCopy{"SQL through " + p.name, data, read})
}

// startWatches opens a watch through each proxy to each node, so that any fault hits one.
func (r *rehearsal) startWatches() {
	schema, err := r.clients[0].ReadSchema(r.t.Context(), &v1.ReadSchemaRequest{})
	r.must(err)
	var running sync.WaitGroup
	r.t.Cleanup(running.Wait)
	for _, p := range []proxy{r.nginx, r.haproxy} {
		for range r.nodes { // a proxy takes the nodes in turn
			w := &plainWatch{client: r.dial(p.address), position: schema.ReadAt, allowed: map[string]bool{}}
			running.Go(func() { w.run(r.t.Context()) })
			r.watchCopies = append(r.watchCopies, accessCopy{"a watch through " + p.name, r.main, w.read})
		}
		r.watchCopies = append(r.watchCopies, r.pollChanges(p))
	}
	r.expectQuery("count(pemba_watch_readers > 0) == 3")
}

// plainWatch resumes after an error, but relies on the proxy to end a silent stream.
type plainWatch struct {
	client   *client
	position *v1.ZedToken

	mu      sync.Mutex
	allowed map[string]bool
}

func (w *plainWatch) run(ctx context.Context) {
	for wait(ctx, 200*time.Millisecond) == nil {
		stream, err := w.client.Watch(ctx, &v1.WatchRequest{OptionalStartCursor: w.position})
		if err != nil {
			continue
		}
		for response, err := stream.Recv(); err == nil; response, err = stream.Recv() {
			w.apply(response)
		}
	}
}

func (w *plainWatch) apply(response *v1.WatchResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, u := range response.Updates {
		w.allowed[u.Relationship.Resource.ObjectId] = u.Operation != v1.RelationshipUpdate_OPERATION_DELETE
	}
	w.position = response.ChangesThrough
}

func (w *plainWatch) read() (map[string]bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.allowed), nil
}

// pollChanges follows ReadChanges, which is OpenFGA's form of a watch. Each read adds a page.
func (r *rehearsal) pollChanges(p proxy) accessCopy {
	web := r.web(p)
	path := "/stores/" + r.store.storeID + "/changes?page_size=100&continuation_token="
	allowed := map[string]bool{}
	var cursor string
	read := func() (map[string]bool, error) {
		var response struct {
			Changes []struct {
				Key       struct{ Object string } `json:"tuple_key"`
				Operation string
			}
			Next string `json:"continuation_token"`
		}
		if err := web.get(r.t.Context(), path+url.QueryEscape(cursor), &response); err != nil {
			return nil, err
		}
		for _, c := range response.Changes {
			allowed[strings.TrimPrefix(c.Key.Object, "flag:")] = c.Operation == "TUPLE_OPERATION_WRITE"
		}
		cursor = response.Next
		return allowed, nil
	}
	return accessCopy{"ReadChanges through " + p.name, r.store, read}
}
