package pembaapi_test

import (
	"context"
	"maps"
	"path"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// eachLargeChange passes changes of several transactions, for the data of startLargeChange.
func eachLargeChange(t *testing.T, test func(*testing.T, func(context.Context, *servertest.Stepper) error)) {
	lines := []string{"document:n#viewer@user:a", "document:n#viewer@user:b", "document:n#banned@user:a"}
	documents := &v1.RelationshipFilter{ResourceType: "document"}
	changes := map[string]func(context.Context, *servertest.Stepper) error{
		"import": func(ctx context.Context, s *servertest.Stepper) error {
			return writeBulk(ctx, s, &pembav1.WriteBulkOptions{BatchSize: 1}, lines...)
		},
		"replacement": func(ctx context.Context, s *servertest.Stepper) error {
			options := replacing("document")
			options.BatchSize = 3
			_, err := replaceWith(ctx, s.Harness, options, lines...)
			return err
		},
		"delete": func(ctx context.Context, s *servertest.Stepper) error { return deleteWithDigest(ctx, s, documents, "") },
		"pages": func(ctx context.Context, s *servertest.Stepper) error {
			_, err := deleteInPages(ctx, s, documents, 2)
			return err
		},
		"cascade": func(ctx context.Context, s *servertest.Stepper) error {
			_, err := deleteCascade(ctx, s, "document:a", "document#parent")
			return err
		},
	}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		t.Run(name, func(t *testing.T) { test(t, changes[name]) })
	}
}

func startLargeChange(t *testing.T) *servertest.Stepper {
	s := startWithDeleteLimit(t, 2, nil)
	s.WriteSchema(confirmedSchema)
	s.Write("document:b#parent@document:a", "document:a#viewer@user:ana", "document:a#viewer@user:eve", "document:b#viewer@user:bo", "document:a#banned@user:eve")
	return s
}

// lastOfChange selects the whole change by the newest revision that has changed relationships.
func lastOfChange(listed *pembav1.UndoSelection) *pembav1.UndoSelection {
	return &pembav1.UndoSelection{Revisions: listed.Revisions[:1], Whole: true}
}

func TestWholeUndoAfterRepetition(t *testing.T) {
	eachLargeChange(t, func(t *testing.T, change func(context.Context, *servertest.Stepper) error) {
		for stop, stopped := 2, true; stopped; stop++ {
			s := startLargeChange(t)
			want := storedAtHead(s)
			listed := listedChanges(s, func() error {
				err := change(interrupted(t.Context(), s, stop), s)
				beforeTransaction(s, 0, nil)
				stopped = status.Code(err) == codes.Canceled
				if stopped {
					return change(t.Context(), s)
				}
				return err
			})
			if len(listed.Revisions) < 2 {
				t.Fatalf("the change has only the revisions %v", listed.Revisions)
			}
			s.Require(runUndo(t.Context(), s, lastOfChange(listed)))
			if got := storedAtHead(s); !slices.Equal(got, want) {
				t.Errorf("stopped before transaction %d, the undo leaves %s, want %s", stop, got, want)
			}
		}
	})
}

// A completed change absorbs its next run only if it is a replacement or a cascade.
func TestWholeUndoEndsAtItsChange(t *testing.T) {
	eachLargeChange(t, func(t *testing.T, change func(context.Context, *servertest.Stepper) error) {
		s := startLargeChange(t)
		want := storedAtHead(s)
		first := listedChanges(s, func() error { return change(t.Context(), s) })
		s.Require(change(t.Context(), s))
		if name := path.Base(t.Name()); name != "replacement" && name != "cascade" {
			want = storedAtHead(s)
		}
		s.Require(runUndo(t.Context(), s, lastOfChange(first)))
		if got := storedAtHead(s); !slices.Equal(got, want) {
			t.Errorf("the undo of the first run leaves %s, want %s", got, want)
		}
	})
}

func TestWholeUndoNeedsTheBeginning(t *testing.T) {
	eachLargeChange(t, func(t *testing.T, change func(context.Context, *servertest.Stepper) error) {
		s := startLargeChange(t)
		listed := listedChanges(s, func() error { return change(t.Context(), s) })
		oldest := listed.Revisions[len(listed.Revisions)-1].First
		s.PortalWrites(store.Transaction{Floor: store.Revision(oldest)})
		selection := lastOfChange(listed)
		if name := path.Base(t.Name()); name != "delete" && name != "pages" { // a delete does not mark its beginning
			refusesUndo(s, selection, "began before the retained history")
		}
		selection.Whole = false
		s.Require(runUndo(t.Context(), s, selection))
	})
}
