package bench_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
)

// workspaceModel has nested folders, and the types item0, item1 and so on within them. Each has three
// roles and ten actions, which it inherits from its parent.
func workspaceModel(itemTypes int) *fga.AuthorizationModel {
	const grantees = "[user, service, team#member, team#admin]"
	lines := []string{
		"model",
		" schema 1.1",
		"type user",
		"type service",
		"type team",
		" relations",
		"  define admin: [user, service]",
		"  define member: [user, service] or admin",
	}
	define := func(relation, impliedBy string) {
		lines = append(lines, fmt.Sprintf("  define %s: %s or %s or %[1]s from parent", relation, grantees, impliedBy))
	}
	types := []string{"folder"}
	for i := range itemTypes {
		types = append(types, fmt.Sprint("item", i))
	}
	for _, name := range types {
		lines = append(lines, "type "+name, " relations", "  define parent: [folder]", "  define creator: [user, service]")
		define("owner", "creator")
		define("editor", "owner")
		define("viewer", "editor")
		for _, action := range []string{"read", "download", "print", "comment"} {
			define("can_"+action, "viewer")
		}
		for _, action := range []string{"write", "rename", "move", "share", "restore", "delete"} {
			define("can_"+action, "editor")
		}
	}
	return transformer.MustTransformDSLToProto(strings.Join(lines, "\n"))
}

// workspaceSize describes the tuples of a store with the workspaceModel.
type workspaceSize struct{ folders, teams, users int }

// tuples puts each user in two teams. The folders form a tree, and each has an owner and a team of viewers.
func (s workspaceSize) tuples() []*fga.TupleKey {
	const subfolders = 5
	random := rand.New(rand.NewPCG(1, 2))
	var tuples []*fga.TupleKey
	for user := range s.users {
		tuples = append(tuples, memberships(fmt.Sprint("user:", user), random.Perm(s.teams)[:2])...)
	}
	for i := range s.folders {
		folder := fmt.Sprint("folder:", i)
		tuples = append(tuples,
			&fga.TupleKey{Object: folder, Relation: "owner", User: anyOf(random, "user", s.users)},
			&fga.TupleKey{Object: folder, Relation: "viewer", User: anyOf(random, "team", s.teams) + "#member"})
		if i > 0 {
			tuples = append(tuples, inFolder(folder, (i-1)/subfolders))
		}
	}
	return tuples
}

func memberships(user string, teams []int) []*fga.TupleKey {
	var tuples []*fga.TupleKey
	for _, team := range teams {
		tuples = append(tuples, &fga.TupleKey{Object: fmt.Sprint("team:", team), Relation: "member", User: user})
	}
	return tuples
}

func inFolder(object string, folder int) *fga.TupleKey {
	return &fga.TupleKey{Object: object, Relation: "parent", User: fmt.Sprint("folder:", folder)}
}

func mayRead(object, user string) *fga.CheckRequestTupleKey {
	return &fga.CheckRequestTupleKey{Object: object, Relation: "can_read", User: user}
}

// anyOf returns one of the first count objects of a type.
func anyOf(random *rand.Rand, objectType string, count int) string {
	return fmt.Sprint(objectType, ":", random.IntN(count))
}

func writeTuples(b *testing.B, client fga.OpenFGAServiceClient, store string, tuples []*fga.TupleKey) {
	for part := range slices.Chunk(tuples, 100) {
		_, err := client.Write(b.Context(), &fga.WriteRequest{StoreId: store, Writes: &fga.WriteRequestWrites{TupleKeys: part}})
		if err != nil {
			b.Fatal(err)
		}
	}
}
