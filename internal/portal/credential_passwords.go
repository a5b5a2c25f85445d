package portal

import (
	"context"
	_ "embed"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/alexedwards/argon2id"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/store"
)

func passwordKey(company, id string) string { return companyPrefix(company) + "password/" + id }

// passwordDoc is the argon2id hash of a user's password.
type passwordDoc struct {
	Hash    string    `json:"hash"`
	Changed time.Time `json:"changed"`
}

// hashCost is the cost of hashing a password. It is OWASP's minimum for argon2id, because
// the user waits for it and many users may sign in at once.
var hashCost = &argon2id.Params{Memory: 19 * 1024, Iterations: 2, Parallelism: 1, SaltLength: 16, KeyLength: 32}

// maxPassword is the maximum length of a password in bytes: longer ones take more work to
// hash.
const maxPassword = 1024

// hasher hashes passwords. It runs at most one hash per processor, so that many sign-ins
// cannot use up the memory.
type hasher struct {
	slots chan struct{}
	count atomic.Int64  // number of hashes created or compared
	dummy func() string // stands in for the hash of a user without a password
}

func newHasher() *hasher {
	return &hasher{
		slots: make(chan struct{}, cpushare.Cores()),
		dummy: sync.OnceValue(func() string {
			hash, err := argon2id.CreateHash("nobody has this one", hashCost)
			if err != nil {
				panic("portal: hashing a password: " + err.Error()) // only without randomness
			}
			return hash
		}),
	}
}

func (h *hasher) enter(ctx context.Context) error {
	select {
	case h.slots <- struct{}{}:
		h.count.Add(1)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// hash returns the stored form of a password.
func (h *hasher) hash(ctx context.Context, password string) (string, error) {
	if err := h.enter(ctx); err != nil {
		return "", err
	}
	defer func() { <-h.slots }()
	return argon2id.CreateHash(password, hashCost)
}

// matches reports whether a password matches a hash. For an empty hash it returns false
// after doing the same work, so that the time reveals nothing.
func (h *hasher) matches(ctx context.Context, password, hash string) (bool, error) {
	nobody := hash == "" || len(password) > maxPassword
	if nobody {
		hash = h.dummy()
		password = "?"
	}
	if err := h.enter(ctx); err != nil {
		return false, err
	}
	defer func() { <-h.slots }()
	same, err := argon2id.ComparePasswordAndHash(password, hash)
	return same && !nobody, err
}

//go:embed common_passwords.txt
var commonPasswords string

// checkPassword refuses a password that is too easy to guess.
func checkPassword(field, password, email string, least int) error {
	lower := strings.ToLower(password)
	name, _, _ := strings.Cut(strings.ToLower(email), "@")
	switch n := utf8.RuneCountInString(password); {
	case !utf8.ValidString(password):
		return invalid(field, "the value is not valid UTF-8")
	case password == "":
		return invalid(field, "a value is required")
	case n < least:
		return invalid(field, "the value has %d characters; at least %d are required", n, least)
	case len(password) > maxPassword:
		return invalid(field, "the value has %d bytes; at most %d are allowed", len(password), maxPassword)
	case lower == strings.ToLower(email), lower == name:
		return invalid(field, "must differ from the email address")
	case common(lower):
		return invalid(field, "this is one of the most common passwords; choose another")
	}
	return nil
}

// common reports whether a password is common: it is on the list, or repeats the same few
// characters.
func common(lower string) bool {
	for line := range strings.Lines(commonPasswords) {
		if strings.TrimSpace(line) == lower {
			return true
		}
	}
	seen := map[rune]bool{}
	for _, r := range lower {
		seen[r] = true
	}
	return len(seen) <= 2
}

// newPassword checks a password that a user chose and returns its stored form.
func (p *Portal) newPassword(ctx context.Context, password, email string, policies *policiesDoc) (*passwordDoc, error) {
	if err := checkPassword("password", password, email, int(policies.PasswordLength)); err != nil {
		return nil, err
	}
	hash, err := p.hasher.hash(ctx, password)
	if err != nil {
		return nil, fmt.Errorf("hashing a password: %w", err)
	}
	return &passwordDoc{Hash: hash, Changed: p.now()}, nil
}

// password returns the stored password of a user; its hash is empty if there is none.
func (v *view) password(company, userID string) (*passwordDoc, store.Revision, error) {
	var d passwordDoc
	version, err := v.document(passwordKey(company, userID), &d)
	return &d, version, err
}
