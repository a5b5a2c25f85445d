package openfga

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// The documents of stores:
//
//	fga/stores/ID                     a storeDocument
//	fga/data/SPACE/alive              exists until the store is deleted; every write relies on it
//	fga/data/SPACE/models/ID/PART     an AuthorizationModel
//	fga/data/SPACE/assertions/ID/PART the Assertions of a model
//	fga/data/SPACE/changes/PAGE       the log of its tuples
//	fga/data/SPACE/import             how far an import has come
//	fga/data/SPACE/sets               the permissions that it materializes
//	fga/spaces/SPACE                  exists until all data of the store has been removed
//	fga/tuples/PAGE                   only in backups: the tuples of all stores
//	pemba/cascades/SPACE/HASH/PAGE    the journal of an unfinished cascade; a client may delete it
const (
	dataPrefix   = "fga/data/"
	StoresPrefix = "fga/stores/"
	spacesPrefix = "fga/spaces/"
	tuplesPrefix = "fga/tuples/"
)

// reserved matches these keys exactly, because users may have had others under fga/ before.
var reserved = regexp.MustCompile(`^fga/(stores/[0-9A-HJKMNP-TV-Z]{26}$|spaces/[A-Z2-7]{10}$|data/[A-Z2-7]{10}/|tuples/[0-9a-f]{16}$)`)

// Reserves reports whether a key belongs to these documents.
func Reserves(key string) bool { return reserved.MatchString(key) }

// Others is Snapshot.Documents without the data of stores, which it does not read either.
func Others(ctx context.Context, snap *store.Snapshot, prefix, after string) iter.Seq2[store.Document, error] {
	return func(yield func(store.Document, error) bool) {
		for more := true; more; {
			more = false
			for doc, err := range snap.Documents(ctx, prefix, after) {
				more = err == nil && strings.HasPrefix(doc.Key, dataPrefix) && Reserves(doc.Key)
				if more {
					after = doc.Key[:len(dataPrefix)+spaceLength] + "/\xff"
					break
				}
				if !yield(doc, err) {
					return
				}
			}
		}
	}
}

// forEach calls do with each item, until there is an error.
func forEach[T any](items iter.Seq2[T, error], do func(T) error) error {
	for item, err := range items {
		if err == nil {
			err = do(item)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// space names the data of a store. It is random and not the store's id, which keeps keys
// short, and lets a deleted store be imported again while its old data is being removed.
type space string

func (s space) key(rest string) string      { return dataPrefix + string(s) + "/" + rest }
func (s space) listed() string              { return spacesPrefix + string(s) }
func (s space) alive() string               { return s.key("alive") }
func (s space) changes() string             { return s.key("changes") }
func (s space) progress() string            { return s.key("import") }
func (s space) models() string              { return s.key("models/") }
func (s space) model(id string) string      { return s.models() + id + "/" }
func (s space) assertions(id string) string { return s.key("assertions/" + id + "/") }
func (s space) namespace() store.Namespace  { return store.NewNamespace(string(s)) }
func (s space) prefix() fgamodel.Prefix     { return fgamodel.Prefix(s.namespace()) }

// spaceOfType returns the space of a stored type.
func spaceOfType(name string) space {
	namespace, _, _ := strings.Cut(name, ":")
	return space(namespace[1:]) // after the mark of a namespace
}

// SetsKey returns the key of the document that lists the store's materialized permissions.
func (t *State) SetsKey() string { return t.known.Space.key("sets") }

// ChangesKey returns the name of the log of the store's tuples.
func (t *State) ChangesKey() string { return t.known.Space.changes() }

// WriteSets replaces that document if it has the given version, and the store still exists.
func (t *State) WriteSets(ctx context.Context, value []byte, version store.Revision) (replica.Result, error) {
	v := &View{knownStore: t.known, service: t.service}
	return v.commit(ctx, &store.Transaction{Documents: []store.DocumentUpdate{{Key: t.SetsKey(), Class: store.ClassOpen, Value: value, IfVersion: &version}}})
}

type storeDocument struct {
	Name    string    `json:"name"`
	Created time.Time `json:"created"`
	Updated time.Time `json:"updated"`
	Space   space     `json:"space"`
	Newest  string    `json:"newest,omitempty"` // the greatest id of its models

	// Set by imports; see import_state.go.
	Suspended string    `json:"suspended,omitempty"`
	StaleAt   time.Time `json:"stale_at,omitzero"`
	AsOf      time.Time `json:"current_as_of,omitzero"`
	Mirror    bool      `json:"mirror,omitempty"`

	DefaultLimit bool `json:"default_limit,omitempty"` // nobody chose StaleAt, so it applies only to a Mirror
}

// put returns the update that writes a value as JSON, if the document has that version.
func put(key string, value any, version store.Revision) (store.DocumentUpdate, error) {
	text, err := json.Marshal(value)
	return store.DocumentUpdate{Key: key, Class: store.ClassOpen, Value: text, IfVersion: &version}, err
}

// marker returns the update that creates a document which only has to exist.
func marker(key string) store.DocumentUpdate {
	return store.DocumentUpdate{Key: key, Class: store.ClassOpen, Value: []byte("true"), IfVersion: new(store.Revision)}
}

// get reads a document into value and returns its version, 0 if there is none.
func get(snap *store.Snapshot, key string, value any) (store.Revision, error) {
	doc, ok, err := snap.Document(key)
	if !ok || err != nil {
		return 0, err
	}
	return doc.Version, parse(doc, value)
}

func parse(doc store.Document, value any) error {
	if err := json.Unmarshal(doc.Value, value); err != nil {
		return fmt.Errorf("document %q: %w", doc.Key, err)
	}
	return nil
}

// partBytes is how much of a message fits into a document, in base64.
const partBytes = 35 << 10

func partKey(prefix string, part int) string { return fmt.Sprintf("%s%04d", prefix, part) }

// encode gives equal messages equal bytes.
func encode(m proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// putParts returns the updates that write a message in parts.
func putParts(prefix string, m proto.Message) (updates []store.DocumentUpdate, err error) {
	data, err := encode(m)
	for part := range slices.Chunk(data, partBytes) {
		value := append(base64.StdEncoding.AppendEncode([]byte{'"'}, part), '"')
		updates = append(updates, store.DocumentUpdate{Key: partKey(prefix, len(updates)), Class: store.ClassOpen, Value: value})
	}
	return updates, err
}

// getParts reads what putParts wrote, and reports whether there is anything.
func getParts(ctx context.Context, snap *store.Snapshot, prefix string, into proto.Message) (bool, error) {
	data, err := readParts(ctx, snap, prefix)
	if err != nil {
		return false, err
	}
	return len(data) > 0, proto.Unmarshal(data, into)
}

func readParts(ctx context.Context, snap *store.Snapshot, prefix string) ([]byte, error) {
	var data []byte
	for doc, err := range snap.Documents(ctx, prefix, "") {
		var part []byte
		if err == nil {
			err = parse(doc, &part)
		}
		if err != nil {
			return nil, err
		}
		data = append(data, part...)
	}
	return data, nil
}
