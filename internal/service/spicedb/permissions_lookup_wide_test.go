package spicedb_test

import (
	"errors"
	"io"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
)

// TestPagesOfWideLookups: the pages add up to the unpaginated result, whichever plan finds each.
func TestPagesOfWideLookups(t *testing.T) {
	testenv.Long(t, "it writes 80,000 relationships")
	h := servertest.Start(t, nil)
	h.WriteSchema(shapes.Schema)
	c := v1.NewPermissionsServiceClient(h.Conn)
	pages := map[string]string{}
	for name, size := range map[string]int{"bans": 1500, "teams": 4500} {
		shape := shapes.New(name, size)
		pages[name] = shape.FirstPage().ID
		if err := servertest.SpiceDBTarget(t, "pemba", c).Write(shape.Relationships, false); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"bans", "teams"} {
		read := func(limit uint32) (ids []string) {
			r := &v1.LookupSubjectsRequest{
				Resource: &v1.ObjectReference{ObjectType: "page", ObjectId: pages[name]}, Permission: "view", SubjectObjectType: "person",
				Consistency: servertest.ConsistencyModes["fully_consistent"], OptionalConcreteLimit: limit,
			}
			for before := -1; before < len(ids); {
				before = len(ids)
				stream, err := c.LookupSubjects(t.Context(), r)
				for err == nil {
					var found *v1.LookupSubjectsResponse
					if found, err = stream.Recv(); err == nil {
						ids, r.OptionalCursor = append(ids, found.Subject.SubjectObjectId), found.AfterResultCursor
					}
				}
				if !errors.Is(err, io.EOF) {
					t.Fatal(err)
				}
			}
			return ids
		}
		for _, limit := range []uint32{50, 1000} {
			if got, want := read(limit), read(0); !slices.Equal(got, want) || len(want) < 10_000 {
				t.Errorf("%s in pages of %d: %d subjects, which differ from the %d without pages", name, limit, len(got), len(want))
			}
		}
	}
}
