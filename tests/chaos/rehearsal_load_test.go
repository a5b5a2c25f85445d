//go:build linux

package chaos

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
)

const (
	requestDeadline = 5 * time.Second
	visitInterval   = 500 * time.Millisecond
)

// application uses one API through one proxy.
type application struct {
	t       testing.TB
	name    string
	proxy   proxy
	data    *dataset
	clients []plainAPI // used in turn

	mu       sync.Mutex
	outcomes []requestOutcome
}

type requestOutcome struct {
	sent time.Time
	err  error
}

// rehearsalLoad is the work of all applications during one incident.
type rehearsalLoad struct {
	applications []*application
	stop         func() // waits for the requests in progress
}

// startLoad returns once every application has had requests answered.
func (r *rehearsal) startLoad(incident string) *rehearsalLoad {
	r.t.Helper()
	r.t.Log("==", incident)
	load := &rehearsalLoad{}
	for _, p := range []proxy{r.nginx, r.haproxy} {
		add := func(name string, data *dataset, clients ...plainAPI) {
			a := &application{t: r.t, name: name + " through " + p.name, proxy: p, data: data, clients: clients}
			load.applications = append(load.applications, a)
		}
		add("SpiceDB (gRPC)", r.main, r.connectToEachNode(p)...)
		add("AuthZEN (HTTP)", r.main, authZENAPI{r.web(p)})
		add("OpenFGA (HTTP)", r.store, openFGAAPI{r.web(p), r.store.storeID})
	}
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	for _, a := range load.applications {
		a.visit(a.clients[0])
		// Visits begin at a fixed rate, so that hanging requests count as much as quick ones.
		running.Go(func() {
			for i := 0; wait(ctx, visitInterval) == nil; i++ {
				running.Go(func() { a.visit(a.clients[i%len(a.clients)]) })
			}
		})
	}
	load.stop = func() {
		cancel()
		running.Wait()
	}
	r.t.Cleanup(load.stop)
	return load
}

// connectToEachNode opens connections one after another, which HAProxy gives to the nodes in turn.
func (r *rehearsal) connectToEachNode(p proxy) (clients []plainAPI) {
	for range r.nodes {
		c := r.dial(p.address)
		r.expect(func() error {
			_, err := c.ReadSchema(r.t.Context(), &v1.ReadSchemaRequest{})
			return err
		})
		clients = append(clients, spiceDBAPI{c})
	}
	return clients
}

// visit grants a new flag, revokes an older one, and reads two pages.
func (a *application) visit(api plainAPI) {
	a.change(api, a.data.newID(), true)
	if id, ok := a.data.takeOldGrant(); ok {
		a.change(api, id, false)
	}
	var ids [2]string
	var cursor string
	for i := range ids {
		ok := a.request(func(ctx context.Context) (err error) {
			ids[i], cursor, err = api.page(ctx, cursor)
			return err
		})
		if !ok {
			return
		}
	}
	if ids[1] == "" || ids[0] == ids[1] {
		a.t.Errorf("%s: the first two pages are %q; want two different flags", a.name, ids)
	}
}

// change writes and checks. A flag whose write fails has an unknown state, and is not used again.
func (a *application) change(api plainAPI, id string, grant bool) {
	if !a.request(func(ctx context.Context) error { return api.write(ctx, id, grant) }) {
		return
	}
	a.request(func(ctx context.Context) error {
		allowed, err := api.check(ctx, id)
		if err == nil && allowed != grant {
			a.t.Errorf("%s: the check of %s returns %v after an acknowledged write; want %v", a.name, id, allowed, grant)
		}
		return err
	})
	a.data.acknowledge(id, grant)
}

func (a *application) request(send func(context.Context) error) (ok bool) {
	ctx, cancel := context.WithTimeout(a.t.Context(), requestDeadline)
	defer cancel()
	sent := time.Now()
	err := send(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.outcomes = append(a.outcomes, requestOutcome{sent, err})
	return err == nil
}

// measure lets the load run and stops it. Behind the required proxies, fewer than 1% of each
// application's requests may fail after the allowance.
func (l *rehearsalLoad) measure(allowance, length time.Duration, required ...proxy) {
	began := time.Now()
	time.Sleep(allowance + length)
	l.stop()
	for _, a := range l.applications {
		var total int
		var failures []error
		var lastFailure time.Duration
		for _, o := range a.outcomes {
			sent := o.sent.Sub(began)
			if o.err != nil {
				lastFailure = max(lastFailure, sent)
			}
			if sent < allowance {
				continue
			}
			total++
			if o.err != nil {
				failures = append(failures, o.err)
			}
		}
		a.t.Logf("%s: %d of %d requests failed after %v, and none after %.1fs",
			a.name, len(failures), total, allowance, lastFailure.Seconds())
		if slices.Contains(required, a.proxy) && 100*len(failures) >= total {
			a.t.Errorf("%s: want fewer than 1%%; the first errors: %v", a.name, failures[:min(len(failures), 3)])
		}
	}
}
