package embedded_test

import (
	"errors"
	"runtime"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/embedded"
)

func TestCloseDuringChecks(t *testing.T) {
	ctx, db := t.Context(), open(t, t.TempDir())
	must(t, db.Write(ctx, "doc:a#viewer@user:ana"))
	var started, running sync.WaitGroup
	for range 4 {
		started.Add(1)
		running.Go(func() {
			ok, err := db.Check(ctx, "doc:a", "view", "user:ana", nil)
			started.Done()
			for ok {
				ok, err = db.Check(ctx, "doc:a", "view", "user:ana", nil)
			}
			if status.Code(err) != codes.Canceled {
				t.Errorf("a check ended with %v", err)
			}
		})
	}
	started.Wait()
	must(t, db.Close())
	running.Wait()
}

func TestDirectoryOrMemory(t *testing.T) {
	for _, dir := range []string{"", t.TempDir()} {
		if _, err := embedded.OpenConfig(t.Context(), dir, embedded.Config{InMemory: dir != ""}); err == nil {
			t.Errorf("%q was opened", dir)
		}
	}
}

// BenchmarkEmbeddedCheck compares a direct check with one through the gRPC pipe. With -cpu 1,2
// it also shows how concurrent checks scale.
func BenchmarkEmbeddedCheck(b *testing.B) {
	const document, user = "6f1c9a52-3b7e-4d08-9c41-0e5a7d2b8f63", "b2e4d7a9-58c1-4f36-a0d2-91c3e6f74b05"
	ctx := b.Context()
	db, err := embedded.Open(ctx, b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if err := errors.Join(db.WriteSchema(ctx, schema), db.Write(ctx, "doc:"+document+"#viewer@user:"+user)); err != nil {
		b.Fatal(err)
	}
	q := client.Query{Resource: client.Object{Type: "doc", ID: document}, Permission: "view", Subject: client.Subject{Type: "user", ID: user}}
	for name, c := range map[string]*client.Client{"direct": db.Client(), "pipe": client.New(db.Conn())} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if ok, err := c.Allowed(ctx, q); !ok {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("64 callers", func(b *testing.B) {
		b.SetParallelism(max(64/runtime.GOMAXPROCS(0), 1))
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				ok, err := db.Client().Allowed(ctx, q)
				if !ok {
					b.Error(err)
					return
				}
			}
		})
	})
}
