package main

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/pembatest"
)

// faultyConn passes each of the next writes to one of its faults.
type faultyConn struct {
	grpc.ClientConnInterface
	faults chan func(send func() error) error
}

func (c faultyConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	send := func() error {
		return c.ClientConnInterface.Invoke(context.WithoutCancel(ctx), method, request, reply, options...)
	}
	if strings.HasSuffix(method, "/WriteTransaction") && len(c.faults) > 0 {
		return (<-c.faults)(send)
	}
	return send()
}

func TestDelayedGrant(t *testing.T) {
	schema, err := os.ReadFile("../schema.zed")
	if err != nil {
		t.Fatal(err)
	}
	pemba := pembatest.New(t)
	pemba.Load(string(schema))
	conn := faultyConn{pemba.Connect().Conn(), make(chan func(func() error) error, 2)}
	app := newApp(client.New(conn))
	expect := func(status int, user, method, path string) []byte {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(method, path, nil)
		r.Header.Set("X-User", user)
		app.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%s %s as %q: %d %s, want %d", method, path, user, w.Code, w.Body, status)
		}
		return w.Body.Bytes()
	}
	var created struct{ ID string }
	if err := json.Unmarshal(expect(200, "ana", "POST", "/notes"), &created); err != nil {
		t.Fatal(err)
	}
	note := "/notes/" + created.ID

	var deliver func() error
	conn.faults <- func(send func() error) error {
		deliver = send
		return status.Error(codes.DeadlineExceeded, "the grant is delayed")
	}
	revoked := make(chan struct{})
	conn.faults <- func(send func() error) error {
		go func() {
			defer close(revoked)
			expect(204, "ana", "DELETE", note+"/viewers/bo")
		}()
		select {
		case <-revoked: // it has overtaken the repetition
		case <-time.After(100 * time.Millisecond):
		}
		return send()
	}
	expect(204, "ana", "PUT", note+"/viewers/bo")
	if t.Failed() {
		return
	}
	<-revoked
	if err := deliver(); err != nil {
		t.Fatal(err)
	}
	expect(403, "bo", "GET", note)
}
