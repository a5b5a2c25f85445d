package pembaapi_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestNoteOnImportWithoutLimit(t *testing.T) {
	s := startChain(t, newerTree)
	now := time.Now()
	follows := &pembav1.ImportState{CurrentAsOf: timestamppb.New(now)}
	limited := &pembav1.ImportState{CurrentAsOf: timestamppb.New(now), StaleAt: timestamppb.New(now.Add(time.Hour))}
	ended := &pembav1.ImportState{}
	for _, state := range []*pembav1.ImportState{follows, limited, follows, ended} {
		_, err := s.stores.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: s.id, MarkMirror: true, State: state})
		s.Require(err)
		status, err := pembav1.NewClusterServiceClient(s.Conn).Status(t.Context(), &pembav1.StatusRequest{})
		s.Require(err)
		if noted := strings.Contains(strings.Join(status.Notes, "\n"), s.id); noted != (state == follows) {
			t.Errorf("in the state %v, the notes are %q", state, status.Notes)
		}
	}
}
