package replica

import (
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/store"
)

// unwritten reports whether the log proves that this node was always the only member of its
// cluster, and that no user ever wrote to it. An empty store would not prove that: its data may
// have been deleted. The log must be complete, which it is not after a recovery, a bulk load or
// a truncation. Entries that are not applied yet count too, because a sole voter commits them.
func (r *Replica) unwritten(log raft.LogStore) (bool, error) {
	var last uint64
	for entry, err := range raftlog.Entries(log, 0) {
		if err != nil {
			return false, err
		}
		if entry.Index != last+1 || !r.housekeepingEntry(entry) {
			return false, nil
		}
		last = entry.Index
	}
	return last > 0 && last >= r.machine.index.Load(), nil
}

// housekeepingEntry reports whether a standalone node appends such an entry without a user's
// write. Whatever it does not recognize counts as a write.
func (r *Replica) housekeepingEntry(entry *raft.Log) bool {
	switch entry.Type {
	case raft.LogNoop, raft.LogBarrier:
		return true
	case raft.LogConfiguration:
		members := raft.DecodeConfiguration(entry.Data).Servers
		return len(members) == 1 && members[0].ID == r.id
	case raft.LogCommand:
		c, err := decodeCommand(entry.Data)
		return err == nil && housekeepingCommand(c, r.config.BuiltinSchema)
	}
	return false
}

func housekeepingCommand(c *command, builtinSchema string) bool {
	switch c.kind {
	case kindFound, kindVersion, kindTime, kindExpire:
		return true
	case kindTransaction:
		return housekeepingTransaction(c.tx, builtinSchema)
	}
	return false
}

// housekeepingTransaction clears the fields that hold no user's data and requires the rest to
// be zero, so that a field added later counts as a write.
func housekeepingTransaction(tx store.Transaction, builtinSchema string) bool {
	// The actor alone proves nothing, because a user's key can have that name.
	if tx.Actor == "portal" && tx.Schema != nil && *tx.Schema == builtinSchema {
		tx.Schema = nil
		tx.SchemaSeen = nil
	}
	if !slices.ContainsFunc(tx.Documents, userDocument) {
		tx.Documents = nil
	}
	tx.DocumentPreconditions = nil
	tx.ValidatedAt = 0
	tx.Floor = 0
	tx.Actor = ""
	tx.Metadata = nil
	return reflect.ValueOf(tx).IsZero()
}

// userDocument is false for the credentials that a server generates, and generates again if they
// are missing: console sessions, the portal's first-run code, and its signing keys.
func userDocument(d store.DocumentUpdate) bool {
	if d.Value != nil && d.Class != store.ClassSealed {
		return true
	}
	for _, prefix := range []string{"portal/session/", "portal/session-seen/", "portal/first-run/", "portal/oidc/keys"} {
		if strings.HasPrefix(d.Key, prefix) {
			return false
		}
	}
	return true
}
