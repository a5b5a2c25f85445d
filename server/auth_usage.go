package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// keyUsage carries the state of keys over reloads of the key file, which never overlap.
type keyUsage struct {
	names map[string]*nameUsage
	lines map[keyID]*lineUsage
}

// nameUsage is shared by the lines with one name.
type nameUsage struct {
	allowed, refused, limited, expired atomic.Uint64
	bucket                             throttle.Bucket
}

type lineUsage struct {
	last atomic.Int64 // Unix time of the last request, or recheck of an open stream
	rate atomic.Int64 // in effect, also for open imports; 0: no limit
}

// attach gives keys their state, and forgets that of removed keys.
func (u *keyUsage) attach(keys []*Key) {
	next := keyUsage{map[string]*nameUsage{}, map[keyID]*lineUsage{}}
	lowest := map[string]int{}
	for _, k := range keys {
		k.shared = cmp.Or(next.names[k.Name], u.names[k.Name], &nameUsage{})
		k.own = cmp.Or(u.lines[k.keyID], &lineUsage{})
		next.names[k.Name] = k.shared
		next.lines[k.keyID] = k.own
		if k.rate > 0 {
			lowest[k.Name] = min(k.rate, cmp.Or(lowest[k.Name], k.rate))
		}
	}
	for _, k := range keys {
		k.own.rate.Store(int64(min(k.rate, lowest[k.Name])))
	}
	*u = next
}

// keyOf returns the line of the key file that authenticated a call, or nil.
func keyOf(c *backend.Call) *Key {
	if c == nil {
		return nil
	}
	k, _ := c.Key.(*Key)
	return k
}

const whyKeyRate = "key_rate"

// admitMessage applies a key's scope and rate to a request.
func (s *Server) admitMessage(ctx context.Context, c *backend.Call, k *Key, req any) error {
	if err := rpc.CheckCallScope(ctx, k.scope, c.Method, req); err != nil {
		return err
	}
	if throttle.IsExempt(ctx) {
		return nil
	}
	units := max(items(req), 1)
	c.Prepaid.Add(int64(units))
	if !s.tooManyItems(req) {
		return s.takeUnits(ctx, k, units, rpc.PolicyOf(c.Method).Has(rpc.Paced))
	}
	// Until a refund, the debt would refuse the key's other calls. The request is not refused
	// here, because each API has its own error, and its handler may allow an exception.
	if err := s.takeUnits(ctx, k, 0, false); err != nil {
		return err
	}
	c.Deferred.Add(int64(units))
	return nil
}

// settle ends the accounting of a call. It pays in full, unless it was refused for its size.
func (s *Server) settle(c *backend.Call, k *Key, err error) {
	rate := int(k.own.rate.Load())
	if rate == 0 {
		return
	}
	owed := int(c.Deferred.Load())
	if err != nil {
		owed -= max(refundable(err, int(c.Prepaid.Load())), 0)
	}
	switch {
	case owed > 0:
		k.shared.bucket.Charge(s.config.Auth.now(), owed, rate)
	case owed < 0:
		k.shared.bucket.Refund(-owed)
	}
}

// refundable returns how many of its unspent units a failed call gets back. Errors of the replica
// and the store are named by type, because a mark would not survive forwarding from the leader.
func refundable(err error, unspent int) int {
	switch {
	case reason.IsOversize(err), errtype.Is[*replica.TooLargeError](err), errtype.Is[*replica.ImportTooLargeError](err):
		return unspent
	case errtype.Is[*store.ContextTooLargeError](err), errtype.Is[*store.DocumentTooLargeError](err):
		return unspent - 1 // it may have taken a log entry, and the rate must bound those
	}
	return 0
}

// tooManyItems reports whether a bulk check or a write exceeds the usual limit of its method.
func (s *Server) tooManyItems(req any) bool {
	limits := &s.backend.Limits
	switch r := req.(type) {
	case *v1.CheckBulkPermissionsRequest, *v1.BulkCheckPermissionRequest, *pembav1.ContextualCheckBulkRequest, *pembav1.EvaluateRequest:
		return items(r) > limits.Checks
	case *v1.WriteRelationshipsRequest:
		return items(r) > limits.Updates
	case *pembav1.WriteTransactionRequest:
		return max(len(r.Updates), len(r.Deletes), len(r.DocumentUpdates)) > limits.Updates || len(r.Guards) > store.MaxGuards
	case *fga.BatchCheckRequest:
		return items(r) > s.config.OpenFGA.Limits.WithDefaults().ChecksPerBatch
	case *fga.WriteRequest:
		return items(r) > s.config.OpenFGA.Limits.WithDefaults().TuplesPerWrite
	}
	return false
}

// takeUnits fails if the key's bucket lacks the units, unless it may block.
func (s *Server) takeUnits(ctx context.Context, k *Key, units int, block bool) error {
	for {
		rate := int(k.own.rate.Load())
		if rate == 0 {
			return nil
		}
		wait := k.shared.bucket.Take(s.config.Auth.now(), units, rate)
		if wait == 0 {
			return nil
		}
		if !block {
			return &apiconv.Denial{Code: codes.ResourceExhausted, Why: whyKeyRate, Reason: reason.KeyRate, Retry: wait,
				Msg: fmt.Sprintf("the key %q exceeded its rate of %d per second; retry in %s", k.Name, rate, wait)}
		}
		select {
		case <-time.After(min(wait, recheckInterval)):
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := s.recheckIfOld(ctx); err != nil {
			return err
		}
	}
}

// charge counts the changed relationships for which the call's messages have not paid.
func (s *Server) charge(ctx context.Context, changed int) {
	c := backend.CallOf(ctx)
	if k := keyOf(c); k != nil {
		owed := min(changed, -int(c.Prepaid.Add(-int64(changed))))
		if rate := int(k.own.rate.Load()); rate > 0 && owed > 0 {
			k.shared.bucket.Charge(s.config.Auth.now(), owed, rate)
		}
	}
}

// awaitRate delays the next transaction of a call that was charged, until its key has no debt.
func (s *Server) awaitRate(ctx context.Context) error {
	if c := backend.CallOf(ctx); keyOf(c) != nil && c.Prepaid.Load() < 0 {
		return s.takeUnits(ctx, keyOf(c), 0, true)
	}
	return nil
}

// items returns the size of a bulk request, and 0 for others.
func items(req any) int {
	switch r := req.(type) {
	case *v1.CheckBulkPermissionsRequest:
		return len(r.Items)
	case *pembav1.ContextualCheckBulkRequest:
		return len(r.Items)
	case *v1.BulkCheckPermissionRequest:
		//lint:ignore SA1019 clients still send it
		return len(r.GetItems())
	case *v1.WriteRelationshipsRequest:
		return len(r.Updates)
	case *pembav1.WriteTransactionRequest:
		return len(r.Updates) + len(r.Deletes) + len(r.DocumentUpdates) + len(r.Guards)
	case *pembav1.ImportTransactionRequest:
		return len(r.Updates)
	case *pembav1.WriteTuplesRequest:
		return len(r.Tuples)
	case *pembav1.WriteBulkRequest:
		return len(r.Updates)
	case *pembav1.ImportChangesRequest:
		return len(r.Changes)
	case *pembav1.EvaluateRequest:
		return len(r.Checks)
	case *fga.BatchCheckRequest:
		return len(r.Checks)
	case *fga.WriteRequest:
		return len(r.Writes.GetTupleKeys()) + len(r.Deletes.GetTupleKeys())
	case interface{ GetRelationships() []*v1.Relationship }:
		return len(r.GetRelationships())
	}
	return 0
}

// countOutcome counts a call of a restricted key. Others are counted at authentication.
func (s *Server) countOutcome(k *Key, method string, err error) {
	switch {
	case !k.dependsOnRequest(method):
	case lacksRole(err):
		k.shared.refused.Add(1)
	case rpc.OutOfScope(err):
		k.shared.refused.Add(1)
		s.backend.Metrics.Denials.WithLabelValues(whyScope).Inc()
	case overRate(err):
		k.shared.limited.Add(1)
	default:
		k.shared.allowed.Add(1)
	}
}

// dependsOnRequest reports whether a call that the key has authenticated may still be refused.
func (k *Key) dependsOnRequest(method string) bool {
	return k.restricted() || k.Role.onlyDryRuns(method)
}

const whyScope = "scope"

func overRate(err error) bool {
	d, ok := errors.AsType[*apiconv.Denial](err)
	return ok && d.Why == whyKeyRate
}
