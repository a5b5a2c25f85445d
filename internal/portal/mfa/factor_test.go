package mfa

import (
	"errors"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"
)

// TestStep takes each code once, and those of a clock that is a little wrong.
func TestStep(t *testing.T) {
	s, err := NewSecret("Customer Portal", "ada@acme.example")
	if err != nil || len(s.Picture) == 0 {
		t.Fatal(s, err)
	}
	now := time.Date(2026, 12, 21, 12, 0, 10, 0, time.UTC)
	code := func(at time.Duration) string {
		t.Helper()
		c, err := totp.GenerateCode(s.Text, now.Add(at))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	step, ok := Step(s.Text, code(0)[:3]+" "+code(0)[3:], now, 0)
	if !ok {
		t.Fatal("the code of now is refused")
	}
	if _, again := Step(s.Text, code(0), now, step); again {
		t.Error("a code is good twice")
	}
	for at, want := range map[time.Duration]bool{-30 * time.Second: true, 30 * time.Second: true, -90 * time.Second: false, 90 * time.Second: false} {
		if _, ok := Step(s.Text, code(at), now, 0); ok != want {
			t.Errorf("the code of %v: %t", at, ok)
		}
	}
	for _, wrong := range []string{"", "123", "abcdef", code(0) + "0"} {
		if _, ok := Step(s.Text, wrong, now, 0); ok {
			t.Errorf("%q is taken", wrong)
		}
	}
}

// TestRecovery finds each code, however it is typed, and no other.
func TestRecovery(t *testing.T) {
	codes, hashes := NewRecoveryCodes()
	for i, code := range codes {
		if got := Recovery(" "+code+" ", hashes); got != i {
			t.Errorf("%s is code %d, want %d", code, got, i)
		}
	}
	if got := Recovery("", hashes); got != -1 {
		t.Errorf("nothing is code %d", got)
	}
}

// TestNewPasskeys knows for which addresses browsers make none.
func TestNewPasskeys(t *testing.T) {
	for url, want := range map[string]error{
		"https://portal.example.com": nil, "http://localhost:8080": nil, "http://portal.example.com": ErrAddress, "https://10.0.0.1": ErrAddress, "http://[::1]:8080": ErrAddress,
		"https://Portal.Example.com": nil, "https://bücher.example:8443": nil, "https://portal": nil, "http://127.0.0.1:8080": ErrAddress,
	} {
		if _, err := NewPasskeys(url); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", url, err, want)
		}
	}
}
