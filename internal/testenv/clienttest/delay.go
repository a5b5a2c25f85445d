package clienttest

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// Delay is a proxy for gRPC or HTTP that can hold a write back, and deliver it after its caller has
// left. Like a paused member, it does not pass the cancellation on. It buffers whole responses.
type Delay struct {
	Address string

	t          *testing.T
	transports map[int]*http.Transport // by the major version of HTTP
	holding    atomic.Bool
	held       atomic.Pointer[http.Request]
}

// NewDelay starts a Delay on the loopback interface, which lasts as long as the test.
func NewDelay(t *testing.T, dial func(context.Context) (net.Conn, error)) *Delay {
	d := &Delay{t: t, transports: map[int]*http.Transport{}}
	for _, version := range []int{1, 2} {
		transport := &http.Transport{
			Protocols:   new(http.Protocols),
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		}
		transport.Protocols.SetHTTP1(version == 1)
		transport.Protocols.SetUnencryptedHTTP2(version == 2)
		t.Cleanup(transport.CloseIdleConnections)
		d.transports[version] = transport
	}
	front := httptest.NewUnstartedServer(http.HandlerFunc(d.serve))
	front.Config.Protocols = new(http.Protocols)
	front.Config.Protocols.SetHTTP1(true)
	front.Config.Protocols.SetUnencryptedHTTP2(true)
	front.Start()
	t.Cleanup(front.Close)
	d.Address = front.Listener.Addr().String()
	return d
}

// Hold calls start, and returns when the write that it sends has been held back.
func (d *Delay) Hold(start func()) {
	d.held.Store(nil)
	d.holding.Store(true)
	start()
	testenv.Eventually(d.t, "a write is held back", func() bool { return d.held.Load() != nil })
}

// Deliver sends the write that was held back, and waits for its response.
func (d *Delay) Deliver() {
	d.t.Helper()
	if err := d.forward(httptest.NewRecorder(), d.held.Load()); err != nil {
		d.t.Fatal(err)
	}
}

func (d *Delay) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	outgoing := r.Clone(d.t.Context())
	outgoing.RequestURI = ""
	outgoing.URL.Scheme = "http"
	outgoing.URL.Host = r.Host
	outgoing.Body = io.NopCloser(bytes.NewReader(body))
	if r.Header.Get("Idempotency-Key") != "" && d.holding.CompareAndSwap(true, false) {
		d.held.Store(outgoing)
		<-r.Context().Done()
		return
	}
	if err := d.forward(w, outgoing); err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
}

func (d *Delay) forward(w http.ResponseWriter, r *http.Request) error {
	response, err := d.transports[r.ProtoMajor].RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	maps.Copy(w.Header(), response.Header)
	for name, values := range response.Trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
	w.WriteHeader(response.StatusCode)
	_, err = w.Write(body)
	return err
}
