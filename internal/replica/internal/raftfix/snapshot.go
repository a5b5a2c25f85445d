package raftfix

import (
	"errors"
	"strings"

	"github.com/hashicorp/raft"
)

// membershipAhead is in raft's refusal of a snapshot whose state is older than the committed
// membership. Raft has no error value for it.
const membershipAhead = "cannot take snapshot now"

// Snapshot takes a snapshot, unless there is nothing new. Raft first captures the state, and then
// refuses it if a change of the membership has been committed but is not in it. That change is
// already queued for the state machine, so a retry succeeds once it has been applied. pause is
// called before each retry, and may end them with an error.
func Snapshot(r *raft.Raft, pause func() error) error {
	for {
		err := r.Snapshot().Error()
		if err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		if !strings.Contains(err.Error(), membershipAhead) {
			return err
		}
		if err := pause(); err != nil {
			return err
		}
	}
}
