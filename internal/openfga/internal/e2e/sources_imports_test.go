package e2e

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestSourceAndImportExcludeEachOther(t *testing.T) {
	n := start(t, server.Config{})
	longAgo := timestamppb.New(time.Now().Add(-time.Hour))
	for name, c := range map[string]struct {
		state                       *pembav1.ImportState
		claimRefusal, importRefusal string
	}{
		"following":           {&pembav1.ImportState{CurrentAsOf: timestamppb.Now()}, "without --follow", "no import can follow"},
		"within its limit":    {&pembav1.ImportState{CurrentAsOf: longAgo, StaleAt: timestamppb.New(time.Now().Add(time.Hour))}, "store resume", "no import can follow"},
		"incomplete":          {&pembav1.ImportState{Suspended: "its copy is incomplete"}, "is incomplete", "once it has suspended"},
		"stopped an hour ago": {&pembav1.ImportState{CurrentAsOf: longAgo}, "", "no import can follow"},
		"one-off":             {&pembav1.ImportState{}, "", ""},
	} {
		want := func(what string, err error, refusal string) {
			if refusal == "" {
				must(t, err)
			} else {
				wantText(t, name+": "+what, err, refusal)
			}
		}
		id := n.newStore(t, sourcedModel)
		importWith := func(state *pembav1.ImportState) error {
			_, err := n.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{
				StoreId: id, State: state, Changes: []*pembav1.TupleChange{change(t, "doc:a#owner@user:ana")},
			})
			return err
		}
		must(t, importWith(c.state))
		f := &feed{node: n, t: t, storeID: id, owns: []string{"doc#viewer@user"}}
		want("the claim", f.round(nil), c.claimRefusal)

		must(t, importWith(&pembav1.ImportState{}))
		must(t, f.round(nil))
		want("the import", importWith(c.state), c.importRefusal)
		f.release()
	}
}
