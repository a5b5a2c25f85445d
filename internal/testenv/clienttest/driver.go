package clienttest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
)

// Driver runs one step of a scenario with the client of some language. The server has Schema.
type Driver func(Step) Result

// Step is an operation of a Driver.
type Step struct {
	// Do is "check", "list", "key" (replaces the key), "watch" (prepares one), or "next" (reads from it).
	// "write" starts a write, which "abort" cancels, "await" waits for, and "settle" settles.
	Do          string
	Key         string
	AbortMillis int // cancels a check, without a deadline that the client could see
	After       string
	WithStart   bool

	// Write is "touch" (lets ana view doc:a), "commit" (creates that, if she can view doc:gate),
	// "delete" (lifts her ban from doc:b), "deleteObject" (doc:gate), or "schema" (writes Schema).
	Write          string
	Schema         string
	IdempotencyKey string
}

// Result is the outcome of a Step.
type Result struct {
	Code     string   // such as "OK"
	IDs      []string // of the documents that were listed or touched
	Token    string
	Unknown  bool // the outcome of a write
	KeyCalls int  // of the key function, since the key was replaced
}

// Go returns a Driver for package client, with the gRPC addresses of the members.
func Go(t *testing.T, addresses []string) Driver {
	d := &goDriver{t: t}
	var err error
	d.client, err = client.Dial(client.Config{Addresses: addresses, Insecure: true, KeyFunc: func(context.Context) (string, error) {
		d.keyCalls.Add(1)
		return *d.key.Load(), nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(func() {
		cancel()
		if err := d.client.Close(); err != nil {
			t.Error(err)
		}
	})
	return func(step Step) Result {
		result, err := d.run(ctx, step)
		result.Code = code.Code(status.Code(err)).String()
		result.Unknown = errors.Is(err, client.ErrUnknownOutcome)
		result.KeyCalls = int(d.keyCalls.Load())
		return result
	}
}

type goDriver struct {
	t        *testing.T
	client   *client.Client
	key      atomic.Pointer[string]
	keyCalls atomic.Int32
	next     func() (client.Change, error, bool)
	abort    context.CancelFunc
	written  func() (client.Token, error) // waits for the last write
}

func (d *goDriver) run(ctx context.Context, step Step) (result Result, err error) {
	switch step.Do {
	case "key":
		d.key.Store(&step.Key)
		d.keyCalls.Store(0)
	case "check":
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if step.AbortMillis > 0 {
			time.AfterFunc(time.Duration(step.AbortMillis)*time.Millisecond, cancel)
		}
		_, err = d.client.Allowed(ctx, canView("a", "ana"))
	case "list":
		result.IDs, err = collect(client.All(ctx, d.client, visibleTo("ana")))
	case "watch":
		watch := d.client.Watch
		if step.WithStart {
			watch = d.client.WatchWithStart
		}
		var stop func()
		d.next, stop = iter.Pull2(watch(ctx, client.Token(step.After)))
		d.t.Cleanup(stop)
	case "next":
		var change client.Change
		change, err, _ = d.next()
		result.Token = string(change.Token)
		for _, r := range change.Touched {
			result.IDs = append(result.IDs, r.Resource.ID)
		}
	case "write":
		ctx, d.abort = context.WithCancel(ctx)
		written := sync.OnceValues(func() (client.Token, error) { return d.write(ctx, step) })
		d.written = written
		go func() { _, _ = written() }()
	case "abort":
		d.abort()
		_, err = d.written()
	case "await":
		_, err = d.written()
	case "settle":
		var token client.Token
		token, err = client.Settle(d.written())
		result.Token = string(token)
	default:
		d.t.Errorf("unknown step %q", step.Do)
	}
	return result, err
}

func (d *goDriver) write(ctx context.Context, step Step) (client.Token, error) {
	c := d.client
	if step.IdempotencyKey != "" {
		c = c.WithIdempotencyKey(step.IdempotencyKey)
	}
	grant := viewer("a", user("ana"))
	switch step.Write {
	case "touch":
		return c.Touch(ctx, grant)
	case "commit":
		return c.Commit(ctx, client.Transaction{Require: []client.Query{canView("gate", "ana")}, Create: []client.Relationship{grant}})
	case "delete":
		return c.Delete(ctx, banned("b", "ana"))
	case "deleteObject":
		_, token, err := c.DeleteObject(ctx, doc("gate"))
		return token, err
	case "schema":
		return c.WriteSchema(ctx, step.Schema)
	}
	return "", fmt.Errorf("unknown write %q", step.Write)
}
