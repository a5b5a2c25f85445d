package portal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// vaultPrefix is how the keys of what the identity provider keeps begin.
const vaultPrefix = DocumentPrefix + "oidc/"

// Vault stores the data of the identity provider as sealed documents: all members have
// them, and they are never watched or exported. Names are the ends of document keys.
type Vault struct{ portal *Portal }

// Vault returns the vault of the portal.
func (p *Portal) Vault() *Vault { return &Vault{p} }

// ErrStale says that a value does not have the given version, because it was changed
// meanwhile.
var ErrStale = errors.New("the record was modified concurrently")

// Get reads the value of a name; its version is 0 if there is none.
func (t *Vault) Get(ctx context.Context, name string, value any) (version uint64, err error) {
	v, err := t.portal.read(ctx)
	if err != nil {
		return 0, err
	}
	defer v.close()
	found, err := v.document(vaultPrefix+name, value)
	return uint64(found), err
}

// Put stores a value under a name if the stored one has the given version (0: there is
// none). Otherwise it returns ErrStale.
func (t *Vault) Put(ctx context.Context, name string, value any, version uint64) error {
	return t.write(ctx, at(store.Revision(version), putSealed(vaultPrefix+name, value)))
}

// Delete deletes the value of a name if it has the given version. Otherwise it returns
// ErrStale.
func (t *Vault) Delete(ctx context.Context, name string, version uint64) error {
	return t.write(ctx, at(store.Revision(version), drop(vaultPrefix+name)))
}

func (t *Vault) write(ctx context.Context, u store.DocumentUpdate) error {
	_, err := t.portal.replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{u}, Actor: "portal"}})
	if errtype.Is[*store.DocumentVersionError](err) {
		return ErrStale
	}
	return err
}

// Kept is one value of a vault.
type Kept struct {
	Name    string
	Version uint64
	value   string
}

// Read reads the value.
func (k Kept) Read(value any) error {
	if err := json.Unmarshal([]byte(k.value), value); err != nil {
		return fmt.Errorf("stored record %q: %w", k.Name, err)
	}
	return nil
}

// All yields all values whose name begins with a prefix, by name. It stops at the first
// error.
func (t *Vault) All(ctx context.Context, prefix string) iter.Seq2[Kept, error] {
	return func(yield func(Kept, error) bool) {
		v, err := t.portal.read(ctx)
		if err != nil {
			yield(Kept{}, err)
			return
		}
		defer v.close()
		for doc, err := range v.snap.Documents(ctx, vaultPrefix+prefix, "") {
			if err != nil {
				yield(Kept{}, err)
				return
			}
			if !yield(Kept{doc.Key[len(vaultPrefix):], uint64(doc.Version), string(doc.Value)}, nil) {
				return
			}
		}
	}
}
