package replica

import (
	"fmt"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
)

// ErrClosed means that the replica was closed.
var ErrClosed = replicaerr.ErrClosed

// UnavailableError means that the node cannot answer now. Retrying helps.
type UnavailableError = replicaerr.UnavailableError

// TooLargeError refuses a transaction that does not fit into one command.
type TooLargeError struct{ Size, Limit int } // bytes

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("the transaction has %d bytes; at most %d are allowed: split it, or use an import", e.Size, e.Limit)
}

// TokenFault is the reason why a token is refused.
type TokenFault uint8

const (
	TokenGarbage       TokenFault = iota + 1 // neither Pemba nor SpiceDB made it
	TokenOtherCluster                        // it names a revision of another cluster
	TokenOtherTimeline                       // the cluster was restored or recovered after it
	TokenSpiceDB                             // SpiceDB made it
)

// TokenError refuses a consistency token.
type TokenError struct{ Fault TokenFault }

func (e *TokenError) Error() string {
	switch e.Fault {
	case TokenOtherCluster:
		return "the token was issued by another cluster; use a token from this cluster"
	case TokenSpiceDB:
		return "the token was issued by SpiceDB, whose revisions this cluster does not have; only at_least_as_fresh accepts it, so use a token from this cluster"
	case TokenOtherTimeline:
		return "the token is from before this cluster was restored or recovered; use a newer one"
	}
	return "the token is malformed; pass it exactly as received"
}

// RetryMismatchError refuses a proposal whose retry key was used for a different
// one.
type RetryMismatchError struct{ Key string }

func (e *RetryMismatchError) Error() string {
	return fmt.Sprintf("the idempotency key %q was used for another write; use a unique key for each write", e.Key)
}

// ImportTooLargeError refuses an import with too many relationships.
type ImportTooLargeError struct{ Limit int } // relationships

func (e *ImportTooLargeError) Error() string {
	return fmt.Sprintf("one bulk import takes at most %d relationships (--max-import-relationships); `pemba relationship import` writes more, in several imports", e.Limit)
}

// ImportLostError means that an import was dropped before its commit.
type ImportLostError struct{}

func (e *ImportLostError) Error() string {
	return "the import timed out and was discarded; start it again"
}

const (
	ClusterState    = replicaerr.ClusterState    // the state of the cluster does not allow the change
	ClusterNoMember = replicaerr.ClusterNoMember // there is no such member
	ClusterInvalid  = replicaerr.ClusterInvalid  // a setting or address is not valid
	ClusterRemoved  = replicaerr.ClusterRemoved  // the node that asks was removed from the cluster
)

// ClusterError refuses a change to the members, the leader or the settings of a
// cluster. Repeating the request does not help.
type ClusterError = replicaerr.ClusterError

// MemberError refuses to open a directory without a network, because its node is one of
// several, or has agreed to be.
type MemberError struct {
	Dir     string
	Members int // 0 if its cluster is not founded yet
}

func (e *MemberError) Error() string {
	if e.Members == 0 {
		return fmt.Sprintf("the node of data directory %s belongs to a cluster that has not formed yet: run `pemba serve` with --join", e.Dir)
	}
	return fmt.Sprintf("the node of data directory %s is one of %d cluster members and cannot run standalone: connect to the cluster (--endpoint), or use `pemba cluster recover` if the other members are lost", e.Dir, e.Members)
}

var errNoNetwork = &ClusterError{Fault: ClusterState, Msg: "the node is standalone and has no peer network"}

// RecoverError refuses to recover a directory because the plan names another one.
type RecoverError struct {
	Plan RecoverPlan // the correct plan
}

func (e *RecoverError) Error() string {
	return fmt.Sprintf("the directory belongs to node %s of cluster %016x; confirm both ids to recover it", e.Plan.Node, e.Plan.Cluster)
}
