package session

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/keysession"
	"github.com/pemba-authz/pemba/internal/store"
)

// Keys of documents. A session is found by the hash of its token. The sessions of a user
// are also found by the user.
const (
	prefix     = keysession.RecordPrefix
	seenPrefix = keysession.SeenPrefix
)

func key(id string) string     { return prefix + id }
func seenKey(id string) string { return seenPrefix + id }
func ownedPrefix(company, user string) string {
	return "portal/c/" + company + "/session/" + user + "/"
}

// Prefixes of tokens, by which people and secret scanners recognise them.
const (
	browserPrefix = "pemba_session_"
	machinePrefix = "pemba_machine_"
)

// IsToken reports whether a text has the form of a token of this package.
func IsToken(text string) bool {
	return strings.HasPrefix(text, browserPrefix) || strings.HasPrefix(text, machinePrefix)
}

// Record has the stored data of a session or of a machine's token.
type Record struct {
	User    string `json:"user,omitempty"` // a user, and their company
	Company string `json:"company,omitempty"`

	Operator string `json:"operator,omitempty"` // or, for an operator, the name of an API key,
	Role     string `json:"role,omitempty"`     // the role of the key at sign-in,
	Proof    string `json:"proof,omitempty"`    // and a proof that the key is still the same

	Machine bool      `json:"machine,omitempty"`
	Name    string    `json:"name,omitempty"` // name of a machine's token
	Begun   time.Time `json:"begun"`
	Expires time.Time `json:"expires"` // even if the session is in use
	Address string    `json:"address,omitempty"`
	Agent   string    `json:"agent,omitempty"`
	By      string    `json:"by,omitempty"`   // "password", "link", "key", or the name of an authenticator
	Hint    string    `json:"hint,omitempty"` // from the outside authenticator; needed to end the session there too

	Methods       []string `json:"methods,omitempty"`       // authentication methods (RFC 8176)
	Authenticator string   `json:"authenticator,omitempty"` // id of the outside authenticator that was used

	Replaced []string `json:"replaced,omitempty"` // ids of the same browser's earlier sessions, newest first; see package browser
}

// Session is a stored record.
type Session struct {
	ID string // hash of the token; it identifies the session, but does not give access
	Record
	Seen    time.Time // last use that was written
	Version store.Revision
}

// State is a snapshot from which sessions are read.
type State interface {
	Document(key string) (store.Document, bool, error)
	Documents(ctx context.Context, prefix, after string) iter.Seq2[store.Document, error]
}

// Begin creates a session. It returns the token, which is not stored anywhere, the id,
// and the updates that the caller must write.
func Begin(r Record) (token, id string, updates []store.DocumentUpdate) {
	token = browserPrefix
	if r.Machine {
		token = machinePrefix
	}
	token += strings.ToLower(rand.Text())
	id = identify(token)
	none := store.Revision(0)
	updates = []store.DocumentUpdate{{Key: key(id), Class: store.ClassSealed, Value: text(r), IfVersion: &none}}
	if r.User != "" {
		updates = append(updates, store.DocumentUpdate{Key: ownedPrefix(r.Company, r.User) + id, Class: store.ClassSealed, Value: []byte("{}")})
	}
	return token, id, updates
}

// End returns the updates that end a session.
func (s *Session) End() []store.DocumentUpdate {
	updates := []store.DocumentUpdate{{Key: key(s.ID)}, {Key: seenKey(s.ID)}}
	if s.User != "" {
		updates = append(updates, store.DocumentUpdate{Key: ownedPrefix(s.Company, s.User) + s.ID})
	}
	return updates
}

// Rewrite returns the update that stores the session's record, unless the session has
// ended or changed since it was read.
func (s *Session) Rewrite() store.DocumentUpdate {
	return store.DocumentUpdate{Key: key(s.ID), Class: store.ClassSealed, Value: text(s.Record), IfVersion: &s.Version}
}

// Unchanged returns the condition that the session is still stored as it was read.
func (s *Session) Unchanged() store.DocumentPrecondition {
	return store.DocumentPrecondition{Key: key(s.ID), Version: s.Version}
}

// identify returns the id of the session with a token.
func identify(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// Find returns the session with a token, or nil if there is none. It does not check
// whether the session has expired.
func Find(state State, token string) (*Session, error) {
	if !IsToken(token) {
		return nil, nil
	}
	return Get(state, identify(token))
}

// Get returns the session with an id, or nil if there is none.
func Get(state State, id string) (*Session, error) {
	doc, ok, err := state.Document(key(id))
	if err != nil || !ok {
		return nil, err
	}
	s := &Session{ID: id, Version: doc.Version}
	if err := read(doc, &s.Record); err != nil {
		return nil, err
	}
	s.Seen = s.Begun
	if doc, ok, err = state.Document(seenKey(id)); err != nil || !ok {
		return s, err
	}
	var at seen
	if err := read(doc, &at); err != nil {
		return nil, err
	}
	s.Seen = at.At
	return s, nil
}

// Of returns all sessions and tokens of a user, in no particular order. Some may have
// expired.
func Of(ctx context.Context, state State, company, user string) ([]*Session, error) {
	var out []*Session
	owned := ownedPrefix(company, user)
	for doc, err := range state.Documents(ctx, owned, "") {
		if err != nil {
			return nil, err
		}
		s, err := Get(state, doc.Key[len(owned):])
		if err != nil {
			return nil, err
		}
		if s != nil {
			out = append(out, s)
		}
	}
	return out, nil
}

// seen is the time at which a session was last used. It has its own document, so that a
// late write can neither overwrite a session nor restore a deleted one.
type seen struct {
	At time.Time `json:"at"`
}

func text(value any) []byte {
	out, err := json.Marshal(value)
	if err != nil {
		panic("session: a document cannot be encoded as JSON: " + err.Error()) // all are structs of this package
	}
	return out
}

func read(doc store.Document, value any) error {
	if err := json.Unmarshal(doc.Value, value); err != nil {
		return fmt.Errorf("document %q: %w", doc.Key, err)
	}
	return nil
}
