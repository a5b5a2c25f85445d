package mfa

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"
	"golang.org/x/net/idna"
)

// Passkeys creates and checks the passkeys of one portal.
type Passkeys struct{ party *webauthn.WebAuthn }

// ErrAddress means that browsers do not create passkeys for the portal's URL.
var ErrAddress = errors.New("passkeys require a portal URL with https and a host name")

// anyKeyOrder accepts authenticators that do not sort the keys of their CBOR maps. The order
// proves nothing, and such an authenticator may hold a user's only second factor.
var anyKeyOrder = protocol.WithResponsePolicy(protocol.ResponsePolicy{AllowNonCanonicalKeyOrder: true})

// NewPasskeys returns ErrAddress if the portal's URL has no host name, or does not use
// https.
func NewPasskeys(publicURL string) (*Passkeys, error) {
	u, err := url.Parse(publicURL)
	if err != nil {
		return nil, fmt.Errorf("parsing the portal URL: %w", err)
	}
	// Browsers report a host name in lower case and in ASCII, however the URL spells it.
	u.Host = strings.ToLower(u.Host)
	name, err := idna.ToASCII(u.Hostname())
	if err != nil {
		return nil, ErrAddress
	}
	u.Host = strings.Replace(u.Host, u.Hostname(), name, 1)
	if _, err := netip.ParseAddr(u.Hostname()); err == nil || (u.Scheme != "https" && u.Hostname() != "localhost") {
		return nil, ErrAddress
	}
	party, err := webauthn.New(&webauthn.Config{
		RPID: u.Hostname(), RPDisplayName: "Customer Portal", RPOrigins: []string{u.Scheme + "://" + u.Host}, AttestationPreference: protocol.PreferNoAttestation,
	})
	if err != nil {
		return nil, fmt.Errorf("preparing passkeys for %s: %w", publicURL, err)
	}
	return &Passkeys{party}, nil
}

// Holder is a user who has passkeys.
type Holder struct {
	Handle      []byte // identifies the user, without revealing who they are
	Email, Name string
	Keys        []json.RawMessage // as Made and Proved return them
}

// holder implements webauthn.User.
type holder struct {
	*Holder
	keys []webauthn.Credential
}

func (h *holder) WebAuthnID() []byte                         { return h.Handle }
func (h *holder) WebAuthnName() string                       { return h.Email }
func (h *holder) WebAuthnDisplayName() string                { return h.Name }
func (h *holder) WebAuthnCredentials() []webauthn.Credential { return h.keys }

func (h *Holder) open() (*holder, error) {
	out := &holder{Holder: h}
	for _, text := range h.Keys {
		var key webauthn.Credential
		if err := json.Unmarshal(text, &key); err != nil {
			return nil, fmt.Errorf("decoding a stored passkey: %w", err)
		}
		out.keys = append(out.keys, key)
	}
	return out, nil
}

// Make returns the options with which the browser creates a passkey, and the state for
// Made.
func (p *Passkeys) Make(h *Holder) (options, state json.RawMessage, err error) {
	who, err := h.open()
	if err != nil {
		return nil, nil, err
	}
	creation, session, err := p.party.BeginRegistration(who)
	if err != nil {
		return nil, nil, fmt.Errorf("starting passkey registration: %w", err)
	}
	return both(creation.Response, session)
}

// Made checks the answer of the browser to Make, and returns the passkey to store.
func (p *Passkeys) Made(h *Holder, state, answer json.RawMessage) (key json.RawMessage, err error) {
	who, session, err := h.resume(state)
	if err != nil {
		return nil, err
	}
	parsed, err := protocol.ParseCredentialCreationResponseBytes(answer, anyKeyOrder)
	if err != nil {
		return nil, err
	}
	made, err := p.party.CreateCredential(who, *session, parsed)
	if err != nil {
		return nil, err
	}
	return json.Marshal(made)
}

// Ask returns the options with which the browser proves that it has a passkey, and the
// state for Proved.
func (p *Passkeys) Ask(h *Holder) (options, state json.RawMessage, err error) {
	who, err := h.open()
	if err != nil {
		return nil, nil, err
	}
	assertion, session, err := p.party.BeginLogin(who)
	if err != nil {
		return nil, nil, fmt.Errorf("starting passkey authentication: %w", err)
	}
	return both(assertion.Response, session)
}

// Proof is a successful use of a passkey.
type Proof struct {
	Index  int             // among the keys of the holder; -1: unknown
	Key    json.RawMessage // replaces the stored passkey
	Method string          // for RFC 8176: "hwk" if the key cannot leave its device, otherwise "swk"
}

// Proved checks the answer of the browser to Ask.
func (p *Passkeys) Proved(h *Holder, state, answer json.RawMessage) (*Proof, error) {
	who, session, err := h.resume(state)
	if err != nil {
		return nil, err
	}
	parsed, err := protocol.ParseCredentialRequestResponseBytes(answer, anyKeyOrder)
	if err != nil {
		return nil, err
	}
	used, err := p.party.ValidateLogin(who, *session, parsed)
	if err != nil {
		return nil, err
	}
	if used.Authenticator.CloneWarning {
		return nil, errors.New("the passkey may be cloned: its signature counter did not increase")
	}
	out := &Proof{Index: -1, Method: "hwk"}
	if used.Flags.BackupEligible {
		out.Method = "swk"
	}
	for i := range who.keys {
		if string(who.keys[i].ID) == string(used.ID) {
			out.Index = i
		}
	}
	out.Key, err = json.Marshal(used)
	return out, err
}

func (h *Holder) resume(state json.RawMessage) (*holder, *webauthn.SessionData, error) {
	who, err := h.open()
	if err != nil {
		return nil, nil, err
	}
	session := &webauthn.SessionData{}
	if err := json.Unmarshal(state, session); err != nil {
		return nil, nil, fmt.Errorf("decoding the stored WebAuthn session: %w", err)
	}
	return who, session, nil
}

func both(a, b any) (json.RawMessage, json.RawMessage, error) {
	first, err := json.Marshal(a)
	if err != nil {
		return nil, nil, err
	}
	second, err := json.Marshal(b)
	return first, second, err
}
