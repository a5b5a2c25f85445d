// Package mfa has the second factors with which users prove who they are in addition
// to a password: one-time codes of an app (TOTP, RFC 6238), passkeys (WebAuthn), and
// recovery codes for users who have lost both. It does not know who the users are or
// where the factors are stored.
package mfa

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"image/png"
	"strings"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/totp"
)

const (
	period    = 30 // seconds for which a code is valid
	skew      = 1  // periods by which a clock may be wrong
	pictureOf = 240
)

// Secret is the secret from which an app computes one-time codes.
type Secret struct {
	Text    string // to enter by hand
	URL     string // to open on the device
	Picture []byte // the URL as a QR code, PNG
}

// NewSecret returns a new secret for an account at an issuer.
func NewSecret(issuer, account string) (*Secret, error) {
	key, err := totp.Generate(totp.GenerateOpts{Issuer: issuer, AccountName: account, Period: period})
	if err != nil {
		return nil, fmt.Errorf("generating a TOTP secret: %w", err)
	}
	picture, err := key.Image(pictureOf, pictureOf)
	if err != nil {
		return nil, fmt.Errorf("rendering the TOTP QR code: %w", err)
	}
	var text bytes.Buffer
	if err := png.Encode(&text, picture); err != nil {
		return nil, fmt.Errorf("rendering the TOTP QR code: %w", err)
	}
	return &Secret{key.Secret(), key.URL(), text.Bytes()}, nil
}

// Step returns the period of a code, if the code is valid now. A code is valid only once,
// so its period must be later than that of the last accepted code.
func Step(secret, code string, now time.Time, last int64) (step int64, ok bool) {
	code = compact(code)
	for offset := int64(-skew); offset <= skew; offset++ {
		at := now.Unix()/period + offset
		want, err := totp.GenerateCodeCustom(secret, time.Unix(at*period, 0), totp.ValidateOpts{Period: period, Digits: otp.DigitsSix})
		if err == nil && subtle.ConstantTimeCompare([]byte(want), []byte(code)) == 1 && at > last {
			return at, true
		}
	}
	return 0, false
}

// recoveryCodes is how many recovery codes a user gets.
const recoveryCodes = 10

// NewRecoveryCodes returns new recovery codes and the hashes to store. Each code is valid
// once.
func NewRecoveryCodes() (codes, hashes []string) {
	for range recoveryCodes {
		code := strings.ToLower(rand.Text()[:16]) // 80 bits: no slow hash is needed
		hashes = append(hashes, hash(code))
		codes = append(codes, code[:4]+"-"+code[4:8]+"-"+code[8:12]+"-"+code[12:])
	}
	return codes, hashes
}

// Recovery returns the index of a recovery code's hash; -1: the code is wrong.
func Recovery(code string, hashes []string) int {
	mine := []byte(hash(compact(code)))
	found := -1
	for i, kept := range hashes {
		if subtle.ConstantTimeCompare([]byte(kept), mine) == 1 {
			found = i
		}
	}
	return found
}

func hash(code string) string {
	sum := sha256.Sum256([]byte(code))
	return hex.EncodeToString(sum[:])
}

// compact removes the separators that people type between the parts of a code.
func compact(code string) string {
	return strings.ToLower(strings.NewReplacer(" ", "", "-", "", "\u00a0", "").Replace(code))
}
