package backend

import (
	"fmt"
	"strconv"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"

	"github.com/pemba-authz/pemba/internal/replica"
)

// Written counts what a call with several transactions has written so far.
type Written struct {
	What         string // "deleted", "imported"
	Next         string // how the caller can continue after an error; "" if the call has done all that it may
	Count        uint64 // relationships
	Unchanged    uint64 // relationships that were skipped
	Deleted      uint64 // stored relationships that were deleted
	Total        uint64 // of the whole call; 0 if unknown
	Transactions int
	Revision     store.Revision // of the last transaction
	Token        string         // of the last transaction

	Kept []engine.Relationship // the matches of a finished delete that stay: see package gain
}

func (w *Written) Add(r replica.Result, count int) {
	w.Count += uint64(count)
	w.Transactions++
	w.Deleted += uint64(r.Deleted)
	w.Revision = r.Revision
	w.Token = r.Token
}

// Stopped adds the progress so far to the error of a call.
func (w *Written) Stopped(err error) error {
	if w.Transactions == 0 {
		return err
	}
	return &stoppedError{*w, err}
}

// stoppedError reports that a call failed after it had written a part.
type stoppedError struct {
	Written
	err error
}

func (e *stoppedError) Error() string {
	if e.Next == "" {
		return fmt.Sprintf("%v (%s %s)", e.err, humanize.Count(e.Count, "relationship"), e.What)
	}
	transactions := "one transaction, at"
	if e.Transactions > 1 {
		transactions = fmt.Sprintf("%d transactions, the last at", e.Transactions)
	}
	return fmt.Sprintf("%v (before that, %d relationships were %s in %s %s; this is not undone: %s)",
		e.err, e.Count, e.What, transactions, e.Token, e.Next)
}

func (e *stoppedError) Unwrap() error { return e.err }

// Details returns the same as metadata, for programs.
func (e *stoppedError) Details() map[string]string {
	return map[string]string{
		"relationships_" + e.What + "_count": strconv.FormatUint(e.Count, 10), "last_written_at": e.Token,
		"transactions": strconv.Itoa(e.Transactions),
	}
}
