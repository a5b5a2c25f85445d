package embedded_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/pemba-authz/pemba/embedded"
)

func Example() {
	ctx := context.Background()
	must := func(err error) {
		if err != nil {
			log.Panic(err)
		}
	}
	dir, err := os.MkdirTemp("", "pemba")
	must(err)
	defer func() { must(os.RemoveAll(dir)) }()

	db, err := embedded.Open(ctx, dir)
	must(err)
	defer func() { must(db.Close()) }()
	must(db.WriteSchema(ctx, "definition user {} definition document { relation viewer: user }"))
	must(db.Write(ctx, "document:plan#viewer@user:ana"))
	fmt.Println(db.Check(ctx, "document:plan", "viewer", "user:ana", nil))      // true <nil>
	fmt.Println(db.LookupResources(ctx, "document", "viewer", "user:ana", nil)) // [plan] <nil>

	// Output:
	// true <nil>
	// [plan] <nil>
}
