package pgwriter

import "testing"

func TestHostsThatLeadToTheConnectedServer(t *testing.T) {
	c := &Conn{dialed: "[::1]:5432", resolved: map[string][]string{"primary": {"127.0.0.1", "::1"}, "standby": {"127.0.0.2"}}}
	if !c.leadsHere("primary", 5432) {
		t.Error("the connected host is not recognized")
	}
	if c.leadsHere("standby", 5432) || c.leadsHere("primary", 5433) {
		t.Error("another host or port counts as connected")
	}
}
