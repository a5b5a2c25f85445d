// Package replicaerr has the errors that package replica and its components share. Users import
// them from package replica.
package replicaerr

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ErrClosed means that the replica was closed.
var ErrClosed = errors.New("the node is shutting down")

// UnavailableError means that the node cannot answer now. Retrying helps.
type UnavailableError struct {
	Msg        string
	MayApply   bool          // for a proposal: it may still be applied
	RetryAfter time.Duration // when a retry is likely to succeed; 0 means at once
	Err        error         // may be nil
	Stale      bool          // the node's data is older than Config.MaxStaleness
	Paused     bool          // a write may have waited while the node was paused
	Queued     bool          // a consistent read has waited in vain for earlier writes to be applied
}

func (e *UnavailableError) Error() string {
	text := e.Msg
	if e.MayApply {
		text += "; the write may have been applied"
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

func (e *UnavailableError) Unwrap() error { return e.Err }

// ClusterFault is the kind of a *ClusterError.
type ClusterFault uint8

const (
	ClusterState    ClusterFault = iota // the state of the cluster does not allow the change
	ClusterNoMember                     // there is no such member
	ClusterInvalid                      // a setting or address is not valid
	ClusterRemoved                      // the node that asks was removed from the cluster
)

// ClusterError refuses a change to the members, the leader or the settings of a
// cluster. Repeating the request does not help.
type ClusterError struct {
	Fault ClusterFault
	Msg   string
}

func (e *ClusterError) Error() string { return e.Msg }

// Refuse returns a *ClusterError.
func Refuse(fault ClusterFault, format string, args ...any) error {
	return &ClusterError{Fault: fault, Msg: fmt.Sprintf(format, args...)}
}

// plainError is an error of gRPC in words that users understand.
type plainError struct {
	text string
	err  error
}

func (e *plainError) Error() string { return e.text }

func (e *plainError) Unwrap() error { return e.err }

// OfCall says why the member at an address did not answer; nil if err is nil.
// within is the time that it had, 0 if the caller set the deadline.
func OfCall(err error, address string, within time.Duration) error {
	s, ok := status.FromError(err)
	switch {
	case err == nil:
		return nil
	case s.Code() == codes.DeadlineExceeded && within > 0:
		return &plainError{fmt.Sprintf("no response from %s within %v", address, within), err}
	case s.Code() == codes.DeadlineExceeded:
		return &plainError{"the request timed out", err}
	case ok:
		return &plainError{s.Message(), err}
	}
	return err
}
