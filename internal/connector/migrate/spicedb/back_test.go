package spicedb

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/pembatest"
)

// An export whose endpoint leads to another cluster must not copy that one over SpiceDB.
func TestExportStaysWithItsCluster(t *testing.T) {
	var sources [2]*Source
	for i := range sources {
		server := pembatest.New(t)
		server.Load("definition user {}")
		source, err := Server(t.Context(), "Pemba", dial(t, server.Address))
		must(t, err)
		sources[i] = source
	}
	f := &follower{Import: &Import{Source: sources[0], Reporter: &run{}, Back: true}}
	_, err := f.head(t.Context())
	must(t, err)
	f.Source.conn = sources[1].conn
	if _, err := f.head(t.Context()); err == nil || !strings.Contains(err.Error(), "is now connected to") {
		t.Errorf("got %v", err)
	}
}
