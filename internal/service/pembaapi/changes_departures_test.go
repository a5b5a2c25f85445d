package pembaapi_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// departure is a revocation that follows a mistaken delete, and sees only what that has left.
type departure struct {
	name    string
	deletes func(engine.Relationship) bool // the plain model: what it would delete without the mistake
	run     func(*servertest.Stepper) error
}

// The id of each object of a tenant begins with the tenant's. team:outcasts belongs to none.
func isAcmes(r engine.Relationship) bool { return strings.HasPrefix(r.Resource.ID, "acme") }

func isBosGrant(r engine.Relationship) bool {
	return r.Subject.ID == "bo" && r.Relation != "banned" && r.Resource.ID != "outcasts"
}

var departures = []departure{
	{"nobody leaves", func(engine.Relationship) bool { return false }, func(s *servertest.Stepper) error {
		return deleteByName(s, "team:spare#org@org:acme")
	}},
	{"read and delete", isBosGrant, func(s *servertest.Stepper) error {
		var lines []string
		for _, r := range storedAt(s, s.Replica.Head()) {
			if isBosGrant(r) {
				lines = append(lines, r.String())
			}
		}
		return deleteByName(s, lines...)
	}},
	{"removal", func(r engine.Relationship) bool { return isAcmes(r) && isBosGrant(r) }, func(s *servertest.Stepper) error {
		_, err := removeBo(s.Context(), s, &pembav1.DeleteWithinRequest{})
		return err
	}},
	{"cascade", isAcmes, func(s *servertest.Stepper) error {
		stream, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteCascade(s.Context(), &pembav1.DeleteCascadeRequest{Cascade: acme(s)})
		s.Require(err)
		_, err = servertest.Drain(stream)
		return err
	}},
}

func deleteByName(s *servertest.Stepper, lines ...string) error {
	updates := parseUpdates(s, lines...)
	for _, u := range updates {
		u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
	}
	_, err := s.Permissions.WriteRelationships(s.Context(), &v1.WriteRelationshipsRequest{Updates: updates})
	return err
}

// randomFolders returns, for each tenant, a team and a chain of folders with grants and bans.
func randomFolders(random *rand.Rand) []string {
	lines := []string{"team:outcasts#member@user:bo", "team:outcasts#member@user:cy"}
	for _, tenant := range []string{"acme", "globex"} {
		own := []string{"team:$#org@org:$", "folder:$0#org@org:$", "folder:$1#parent@folder:$0", "folder:$2#parent@folder:$1", "team:$#member@user:bo", "team:$#member@user:cy"}
		for i := range 3 {
			for _, rest := range []string{
				"viewer@user:bo", "viewer@user:cy", "viewer@team:$#member", "viewer@team:$#member", "viewer@user:*",
				"banned@user:bo", "banned@user:cy", "banned@team:outcasts#member",
			} {
				if random.IntN(4) == 0 {
					own = append(own, fmt.Sprintf("folder:$%d#%s", i, rest))
				}
			}
		}
		for _, line := range slices.Compact(own) {
			lines = append(lines, strings.ReplaceAll(line, "$", tenant))
		}
	}
	return lines
}

// TestUndoReadmitsNobody compares a default undo with the state that a departure would have left without
// the mistake. Nobody gains more than that, and everybody who stays gets all of it.
func TestUndoReadmitsNobody(t *testing.T) {
	for i := range testenv.Size(120, 400) {
		d := departures[i%len(departures)]
		t.Run(fmt.Sprint(d.name, " ", i), func(t *testing.T) {
			random := rand.New(rand.NewPCG(testenv.Seed(t), uint64(i)))
			s := startTenants(t, 1000, "org:acme#member@user:bo", "team:spare#org@org:acme")
			lines := randomFolders(random)
			s.Write(lines...)
			model := viewers(t, slices.DeleteFunc(storedAt(s, s.Replica.Head()), d.deletes))

			random.Shuffle(len(lines), func(a, b int) { lines[a], lines[b] = lines[b], lines[a] })
			mistaken := lines[:1+random.IntN(len(lines))]
			s.Require(deleteByName(s, mistaken...))
			mistake := s.Replica.Head()
			if err := d.run(s); status.Code(err) != codes.FailedPrecondition { // the mistake can leave it incomplete
				s.Require(err)
			}
			if s.Replica.Head() == mistake {
				t.Skip("the departure was refused")
			}
			present := viewers(t, storedAt(s, s.Replica.Head()))

			selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: uint64(mistake)}}}
			stream, err := pembav1.NewChangeServiceClient(s.Conn).Undo(t.Context(), &pembav1.UndoRequest{Selection: selection})
			s.Require(err)
			last, err := servertest.LastMessage(stream)
			s.Require(err)
			result := viewers(t, storedAt(s, s.Replica.Head()))

			var wrong []string
			for check := range maps.Keys(result) {
				if !model[check] && !present[check] {
					wrong = append(wrong, "allows "+check)
				}
			}
			for check := range maps.Keys(model) {
				left := strings.HasSuffix(check, "@bo") && (d.name == "removal" || d.name == "read and delete")
				if !result[check] && !left {
					wrong = append(wrong, "denies "+check)
				}
			}
			if d.name == "nobody leaves" && last.Summary.Conflicted > 0 {
				wrong = append(wrong, "skips a relationship")
			}
			if len(wrong) > 0 {
				t.Errorf("the undo %s\ndeleted by mistake: %s\nkept: %s\nunsafe: %v", wrong, mistaken, lines[len(mistaken):], last.Summary.Unsafe)
			}
		})
	}
}
