package replica

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"

	"github.com/pemba-authz/pemba/internal/store"
)

// secret is a random key that all members know and no caller does. The command that founds a
// cluster with formatSecret, or raises it to that version, carries it.
type secret [32]byte

// secretFor returns a new secret for such a command, and zero for earlier versions.
func secretFor(version int) (s secret) {
	if version >= formatSecret {
		_, _ = rand.Read(s[:]) // it never fails
	}
	return s
}

// clusterSecret is the secret in the state. It never changes once it is set.
type clusterSecret struct {
	key   secret
	since store.Revision // the index of its command; 0 if there is none
}

func (s *clusterSecret) adopt(rev store.Revision, c *command) {
	if s.since == 0 && c.secret != (secret{}) {
		*s = clusterSecret{key: c.secret, since: rev}
	}
}

// Sign returns a message authentication code for data about the snapshot, which every member
// computes alike. It returns nil if the revision precedes cluster version 8.
func (s *Snapshot) Sign(data []byte) []byte { return s.replica.Sign(s.Revision(), data) }

// Sign is Snapshot.Sign for a revision that this node has applied, even if it is no longer retained.
func (r *Replica) Sign(rev store.Revision, data []byte) []byte {
	known := r.machine.secret.Load()
	if known == nil || rev < known.since {
		return nil
	}
	mac := hmac.New(sha256.New, known.key[:])
	mac.Write(data)
	return mac.Sum(nil)
}
