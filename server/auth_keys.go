package server

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/request/scope"
)

// Key is a preshared key. The server keeps only its hash.
type Key struct {
	Name string // appears in logs; idempotency keys are scoped to it
	Role Role
	keyID

	// The rest is set only for a line of the key file.
	line   int
	until  time.Time // zero: no expiry
	scope  *scope.Scope
	rate   int // as written; 0: no limit
	shared *nameUsage
	own    *lineUsage
}

// restricted reports whether admitting a call depends on its request.
func (k *Key) restricted() bool { return k.scope != nil || k.rate > 0 }

func (k *Key) expired(now time.Time) bool { return !k.until.IsZero() && !now.Before(k.until) }

// ParseKeyExpiry parses the value of until= in a key file: an RFC 3339 timestamp, or a date
// for the end of that day in UTC.
func ParseKeyExpiry(text string) (time.Time, error) {
	if day, err := time.Parse(time.DateOnly, text); err == nil && day.Year() > 1 {
		return day.AddDate(0, 0, 1), nil
	}
	until, err := timeparse.ParseTime(text)
	if err != nil {
		return time.Time{}, errors.New("the expiry must be a date (YYYY-MM-DD) or an RFC 3339 timestamp (YYYY-MM-DDThh:mm:ssZ)")
	}
	return until, nil
}

// proof returns the value by which a session remembers the key that it was started
// with. It shows whether the key still exists, but reveals nothing about the key.
func (k *Key) proof() string {
	sum := sha256.Sum256(append([]byte("session of "), k.hash[:]...))
	return hex.EncodeToString(sum[:])
}

// shortKey is the length in characters below which a plain key can be guessed.
const shortKey = 32

// cutRole splits ROLE=KEY. Any other text is a key with the role admin.
func cutRole(text string) (Role, string) {
	if word, key, ok := strings.Cut(text, "="); ok {
		if role, err := ParseRole(word); err == nil {
			return role, key
		}
	}
	return RoleAdmin, text
}

// PlainKey parses a plain key: KEY has the role admin, ROLE=KEY has the given role.
func PlainKey(text string) (Key, error) {
	role, text := cutRole(text)
	k := Key{Name: backend.PresharedName, Role: role}
	if err := checkKey(text); err != nil {
		return Key{}, err
	}
	k.hash = sha256.Sum256([]byte(text))
	return k, nil
}

// checkKey returns an error if a key cannot be sent as a bearer token.
func checkKey(key string) error {
	if key == "" {
		return errors.New("a preshared key is empty")
	}
	for i := range len(key) {
		if key[i] <= ' ' || key[i] > '~' {
			return fmt.Errorf("a preshared key has a character at position %d that is invalid in a header; use printable ASCII without spaces", i+1)
		}
	}
	return nil
}

// GuessableKey reports whether a plain key is so short that it should be replaced
// by one from NewKey. text has the form that PlainKey parses.
func GuessableKey(text string) bool {
	_, key := cutRole(text)
	return len(key) < shortKey
}

// NewKey makes a key of 160 random bits. It returns the key, which is shown only
// once, and the line for the key file.
func NewKey(name string, role Role) (key, line string, err error) {
	if err := checkKeyName(name); err != nil {
		return "", "", err
	}
	if role == RoleNone {
		return "", "", errors.New("a key needs a role")
	}
	random := make([]byte, 20)
	_, _ = rand.Read(random) // Read never returns an error
	key = "pemba_" + hex.EncodeToString(random)
	hash := sha256.Sum256([]byte(key))
	return key, fmt.Sprintf("%s %s %s%x", name, role, hashPrefix, hash), nil
}

const hashPrefix = "sha256:"

func checkKeyName(name string) error {
	ok := name != "" && len(name) <= 64
	for _, c := range name {
		ok = ok && ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || strings.ContainsRune("-_.@", c))
	}
	if !ok {
		return fmt.Errorf("%q is not a valid key name: 1 to 64 letters, digits and -_.@", name)
	}
	return nil
}

// find returns the last key with a hash, or nil. It compares with every key, so that the time
// it takes reveals nothing about keys that people chose.
func find(keys []Key, hash [sha256.Size]byte) *Key {
	found := -1
	for i := range keys {
		same := subtle.ConstantTimeCompare(hash[:], keys[i].hash[:])
		found = subtle.ConstantTimeSelect(same, i, found)
	}
	if found < 0 {
		return nil
	}
	return &keys[found]
}
