//go:build linux

package chaos

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	pembaclient "github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/clienttest"
)

// TestClientSuite starts on the leader, and kills the leader at each of the suite's faults.
func TestClientSuite(t *testing.T) {
	testenv.Long(t, "builds a server and kills its leader")
	c := newCluster(t, setting{nodes: 3, plain: true})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	first, err := c.leader(ctx)
	must(err)
	config := pembaclient.Config{Insecure: true}
	for _, n := range slices.Concat(c.nodes[first:], c.nodes[:first]) {
		config.Addresses = append(config.Addresses, n.grpc())
	}
	typed, err := pembaclient.Dial(config)
	must(err)
	defer func() { must(typed.Close()) }()

	var killed *node
	clienttest.Run(t, typed, func() {
		if killed != nil {
			must(errors.Join(killed.start(), killed.ready(ctx)))
		}
		leader, err := c.leader(ctx)
		must(err)
		killed = c.nodes[leader]
		must(killed.kill())
	})
}
