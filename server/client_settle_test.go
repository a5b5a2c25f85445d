package server_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/testenv/clienttest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// These scenarios of TestClientScenarios deliver a write after its caller has given up and reverted it.

const (
	anaViewsA    = "doc:a#viewer@user:ana"
	anaViewsGate = "doc:gate#viewer@user:ana"
)

// delayedServer starts a server on which ana can view only doc:gate, and a client behind a proxy.
func (c *clientScenario) delayedServer() (*servertest.ScopeServer, *clienttest.Delay) {
	s := c.server("app")
	c.revert(s)
	delay := clienttest.NewDelay(c.T, c.dialer(s))
	c.start(delay.Address)
	return s, delay
}

// revert undoes each write of a Step.
func (c *clientScenario) revert(s *servertest.ScopeServer) {
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", clienttest.Schema))
	s.Change("root", "-"+anaViewsA, anaViewsGate, "doc:b#viewer@user:ana", "doc:b#banned@user:ana")
}

// abandon cancels a write whose only copy is held back.
func (c *clientScenario) abandon(delay *clienttest.Delay, step clienttest.Step) {
	c.Helper()
	step.Do = "write"
	delay.Hold(func() { c.do(step) })
	c.expect("abort", "CANCELLED")
}

func (c *clientScenario) expectOutcome(step, code string, unknown bool) {
	c.Helper()
	if got := c.expect(step, code); got.Unknown != unknown {
		c.Fatalf("%s: got %+v, want an unknown outcome: %t", step, got, unknown)
	}
}

func (c *clientScenario) lateCopy() {
	s, delay := c.delayedServer()
	withoutBans := strings.Replace(clienttest.Schema, "viewer - banned", "viewer", 1)
	for write, applied := range map[string][]string{
		"touch": {"a", "gate"}, "commit": {"a", "gate"}, "delete": {"b", "gate"}, "deleteObject": {}, "schema": {"b", "gate"},
	} {
		expectVisible := func(when string, want ...string) {
			c.Helper()
			got := c.do(clienttest.Step{Do: "list"})
			if got.Code != "OK" || !slices.Equal(got.IDs, want) {
				c.Fatalf("%s, %s: got %+v, want %v", write, when, got, want)
			}
		}
		step := clienttest.Step{Write: write, Schema: withoutBans}
		c.abandon(delay, step)
		c.revert(s)
		delay.Deliver()
		expectVisible("reverted without being settled", applied...)

		c.revert(s)
		c.abandon(delay, step)
		if c.expect("settle", "OK").Token == "" {
			c.Errorf("%s was settled without a token", write)
		}
		expectVisible("settled", applied...)
		c.revert(s)
		delay.Deliver()
		expectVisible("settled and reverted", "gate")
	}
}

// The late copy gets the refusal of its repetition, although it could succeed by then.
func (c *clientScenario) refusalByLog() {
	s, delay := c.delayedServer()
	for code, obstacle := range map[string]string{"FAILED_PRECONDITION": "-" + anaViewsGate, "ALREADY_EXISTS": anaViewsA} {
		c.abandon(delay, clienttest.Step{Write: "commit"})
		s.Change("root", obstacle)
		c.expectOutcome("settle", code, false)
		c.revert(s)
		delay.Deliver()
		c.expect("list", "OK", "gate")
	}

	c.abandon(delay, clienttest.Step{Write: "touch"})
	const constrained = `use constraint
	definition user {}
	definition doc {
		relation viewer: user
		relation banned: user
		constraint apart = exclusive(viewer, banned)
		permission view = viewer - banned
	}`
	s.Change("root", "-doc:b#viewer@user:ana", "doc:a#banned@user:ana")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", constrained))
	c.expectOutcome("settle", "FAILED_PRECONDITION", false)
	s.Change("root", "-doc:a#banned@user:ana")
	delay.Deliver()
	c.expect("list", "OK", "gate")
}

// A refusal outside the log says nothing about the first copy.
func (c *clientScenario) otherRefusals() {
	s, delay := c.delayedServer()
	for code, keys := range map[string][]string{"UNAUTHENTICATED": {}, "PERMISSION_DENIED": {"app writes=group"}} {
		c.abandon(delay, clienttest.Step{Write: "touch"})
		s.SetKeys(c.T, keys...)
		c.expectOutcome("settle", code, true)
		s.SetKeys(c.T, "app")
		c.expectOutcome("settle", "OK", false)
		c.revert(s)
		delay.Deliver()
		c.expect("list", "OK", "gate")
	}

	// A schema is refused before it enters the log, so its first copy can still be applied.
	c.abandon(delay, clienttest.Step{Write: "schema", Schema: "definition user {} definition doc { relation viewer: user \n permission view = viewer }"})
	c.expectOutcome("settle", "INVALID_ARGUMENT", true)
	s.Change("root", "-doc:b#banned@user:ana")
	delay.Deliver()
	if _, err := s.Ask("root", "/WriteRelationships", servertest.TouchText("doc:b#banned@user:ana")); err == nil {
		c.Error("the first copy of the schema was not applied")
	}

	s.SetKeys(c.T)
	c.do(clienttest.Step{Do: "write", Write: "touch"})
	c.expectOutcome("await", "UNAUTHENTICATED", false) // there is no other copy
}

func (c *clientScenario) restartedJob() {
	s, delay := c.delayedServer()
	step := clienttest.Step{Do: "write", Write: "touch", IdempotencyKey: "job-7"}
	c.abandon(delay, step)

	c.start(delay.Address)
	s.SetKeys(c.T)
	c.do(step)
	c.expectOutcome("await", "UNAUTHENTICATED", true)
	s.SetKeys(c.T, "app")
	c.do(step)
	c.expectOutcome("settle", "OK", false)
	c.revert(s)
	delay.Deliver()
	c.expect("list", "OK", "gate")
}
