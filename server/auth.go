package server

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/throttle"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/portal/session"
	"github.com/pemba-authz/pemba/server/reload"
)

// AuthConfig sets how callers prove who they are. At least one way must be
// configured; a server that is open to everyone has no Auth.
type AuthConfig struct {
	Keys    []Key       // preshared keys, all valid at once
	KeyFile string      // more keys, as hashes; the file is read again when it changes
	OIDC    *OIDCConfig // accept bearer tokens of this issuer
	// Certificates accepts a client certificate that TLS has verified as proof, and
	// gives its owner the role admin, if neither keys nor an issuer are configured.
	// With keys or an issuer it has no effect here: callers then need a token in
	// addition to the certificate. gRPC and HTTP must both be served with TLS that
	// requires a client certificate.
	Certificates bool

	Logger *slog.Logger     // nil: slog.Default()
	Now    func() time.Time // nil: time.Now
}

// Enabled reports whether c accepts any proof.
func (c AuthConfig) Enabled() bool { return c.tokens() || c.Certificates }

func (c AuthConfig) tokens() bool { return len(c.Keys) > 0 || c.KeyFile != "" || c.OIDC != nil }

// Auth identifies callers. It is safe for concurrent use.
type Auth struct {
	tokens bool // callers must send a token; a certificate is not enough
	keys   []Key
	file   *reload.Value[[]Key] // nil without a key file
	oidc   *issuer              // nil without an issuer
	peers  *throttle.Failures
	calls  keyCalls
	now    func() time.Time
}

// NewAuth reads the key file and reports all faults of the configuration. It does
// not contact the issuer: this happens when the first token of the issuer arrives.
func NewAuth(c AuthConfig) (*Auth, error) {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	var faults []error
	if !c.Enabled() {
		faults = append(faults, errors.New("authentication requires keys, an issuer or client certificates"))
	}
	a := &Auth{tokens: c.tokens(), keys: c.Keys, peers: throttle.NewFailures(), now: c.Now}
	var err error
	if c.KeyFile != "" {
		load := func() ([]Key, error) {
			keys, err := readKeys(c.KeyFile)
			for i := range keys {
				keys[i].counts = a.calls.of(keys[i].Name)
			}
			return keys, err
		}
		if a.file, err = reload.New(c.Logger, c.Now, load, c.KeyFile); err != nil {
			faults = append(faults, err)
		} else if len(a.file.Get()) == 0 { // only at the start: later, this revokes the last key
			faults = append(faults, fmt.Errorf("%s: the file contains no key; generate one with `pemba key create`", c.KeyFile))
		}
	}
	if c.OIDC != nil {
		if a.oidc, err = newIssuer(*c.OIDC, c.Now); err != nil {
			faults = append(faults, err)
		}
	}
	return a, errors.Join(faults...)
}

// Identity is the caller of a request. The zero Identity is an unknown caller.
type Identity struct {
	Name string // stable, because idempotency keys are scoped to it; not a secret
	Role Role
}

var (
	errMissingToken = &wire.Denial{Code: codes.Unauthenticated, Why: "missing_token",
		Msg: "the call has no token: send the header `authorization: Bearer TOKEN`", Retry: 0}
	errNoCertificate = &wire.Denial{Code: codes.Unauthenticated, Why: "missing_certificate",
		Msg: "the call has no verified client certificate", Retry: 0}
	errWrongToken = &wire.Denial{Code: codes.PermissionDenied, Why: wire.WrongToken,
		Msg: "the token is not valid here", Retry: 0}
	errTooManyFailures = &wire.Denial{Code: codes.ResourceExhausted, Why: "rate_limited",
		Msg: "too many invalid tokens from this address; try again later", Retry: time.Second / throttle.FailureSecond}
)

// authenticate returns the caller of a request that comes from an address, or a
// *denial. authorization is the value of that header.
func (a *Auth) authenticate(ctx context.Context, from netip.Addr, authorization string) (Identity, error) {
	if !a.tokens {
		return certified(ctx)
	}
	token := bearer(authorization)
	if token == "" {
		return Identity{}, errMissingToken
	}
	if session.IsPassive(ctx) { // the token was valid, so this is no guess
		return a.identify(ctx, token)
	}
	record := a.peers.Record(from)
	if record.Blocked() {
		return Identity{}, errTooManyFailures
	}
	id, err := a.identify(ctx, token)
	switch d, denied := errors.AsType[*wire.Denial](err); {
	case err == nil:
		record.Succeeded()
	case denied && d.Code == codes.PermissionDenied && record.Failed():
		return Identity{}, errTooManyFailures
	}
	return id, err
}

// bearer returns TOKEN from a header "Bearer TOKEN", or "" if the header has
// another form.
func bearer(authorization string) string {
	scheme, token, ok := strings.Cut(authorization, " ")
	if !ok || !strings.EqualFold(scheme, "bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// key finds the configured key that equals a token.
func (a *Auth) key(token string) (Key, bool) {
	if k, ok := find(a.keys, token); ok || a.file == nil {
		return k, ok
	}
	return find(a.file.Get(), token)
}

// proves reports whether the key that a session began with still exists, with the
// same name and role.
func (a *Auth) proves(name, role, proof string) bool {
	keys := a.keys
	if a.file != nil {
		keys = slices.Concat(keys, a.file.Get())
	}
	return slices.ContainsFunc(keys, func(k Key) bool {
		return !k.expired(a.now()) && k.Name == name && k.Role.String() == role && subtle.ConstantTimeCompare([]byte(k.proof()), []byte(proof)) == 1
	})
}

// identify returns the owner of a token.
func (a *Auth) identify(ctx context.Context, token string) (Identity, error) {
	if k, ok := a.key(token); ok {
		return a.admitKey(ctx, &k)
	}
	if a.oidc != nil && strings.Count(token, ".") == 2 { // it looks like a JWT
		return a.oidc.identify(ctx, token)
	}
	return Identity{}, errWrongToken
}

// admitKey refuses a key that has expired, and counts the call.
func (a *Auth) admitKey(ctx context.Context, k *Key) (Identity, error) {
	expired := !k.until.IsZero() && k.expired(a.now())
	switch c := core.CallOf(ctx); {
	case k.counts == nil || c == nil || session.IsPassive(ctx):
	case expired:
		k.counts.expired.Add(1)
	case k.Role < needs(c.Method) && !anyKeyMayCall(c.Method):
		k.counts.refused.Add(1)
	default:
		k.counts.allowed.Add(1)
	}
	if expired {
		return Identity{}, &wire.Denial{Code: codes.PermissionDenied, Why: wire.ExpiredKey, Msg: "the key expired at " + k.until.UTC().Format(time.RFC3339), Retry: 0}
	}
	return Identity{k.Name, k.Role}, nil
}

// certified returns the owner of the client's certificate.
func certified(ctx context.Context) (Identity, error) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return Identity{}, errNoCertificate
	}
	if throttle.InProcess(p) { // the call comes from the HTTP side, whose listener has verified the certificate
		return Identity{"cert", RoleAdmin}, nil
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.VerifiedChains) == 0 {
		return Identity{}, errNoCertificate
	}
	return Identity{"cert:" + info.State.VerifiedChains[0][0].Subject.String(), RoleAdmin}, nil
}

// allows returns a *denial if the role of the caller is too low for a method.
func (id Identity) allows(method string) error {
	if need := needs(method); id.Role < need {
		return &wire.Denial{Code: codes.PermissionDenied, Why: "role",
			Msg: fmt.Sprintf("this token has the role %s; %s needs the role %s", id.Role, method, need), Retry: 0}
	}
	return nil
}
