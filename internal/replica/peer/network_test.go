package peer

import (
	"context"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

func TestDialOnly(t *testing.T) {
	closed, err := Listen(t.Context(), Config{Listen: testenv.FreeAddresses(t, 1)[0], DialOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = closed.Close() }()
	closed.Serve(&service{state: func(context.Context) (*peerv1.StateResponse, error) {
		return &peerv1.StateResponse{Name: "opened"}, nil
	}})
	other := startNamed(t, Config{}, "127.0.0.1", "127.0.0.1:0")
	answers(t, closed, other.Address(), "127.0.0.1")
	if _, err := dialLog(other, closed.Address()); err == nil {
		t.Error("the port is open")
	}
	if err := closed.OpenPort(t.Context()); err != nil {
		t.Fatal(err)
	}
	answers(t, other, closed.Address(), "opened")
}
