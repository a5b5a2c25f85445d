package reload_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/reload"
)

// TestReload changes a file, damages it, removes it and restores it.
func TestReload(t *testing.T) {
	name := filepath.Join(t.TempDir(), "value")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	loads := 0
	load := func() (string, error) {
		loads++
		data, err := os.ReadFile(name)
		if err == nil && len(data) == 0 {
			err = errors.New("it is empty")
		}
		return string(data), err
	}
	clock := time.Unix(1000, 0)
	now := func() time.Time { return clock }
	log := slog.New(slog.DiscardHandler)
	if _, err := reload.New(log, now, load, name); err == nil {
		t.Fatal("a file that is not there can be read")
	}
	write("one")
	v, err := reload.New(log, now, load, name)
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want string) {
		t.Helper()
		if got := v.Get(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	expect("one")
	write("two!")
	expect("one") // the file was checked a moment ago
	for _, step := range []struct {
		change func()
		want   string
	}{
		{func() {}, "two!"},
		{func() { write("") }, "two!"},
		{func() { _ = os.Remove(name) }, "two!"},
		{func() { write("three") }, "three"},
	} {
		step.change()
		clock = clock.Add(time.Second)
		expect(step.want)
	}
	before := loads
	clock = clock.Add(time.Second)
	if expect("three"); loads > before {
		t.Error("a file was read again that had not changed")
	}
}

// TestLostPermission changes only the mode of a file. That does not stop root, nor anyone on Windows.
func TestLostPermission(t *testing.T) {
	name := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(name, []byte("one"), 0o600); err != nil {
		t.Fatal(err)
	}
	load := func() ([]byte, error) { return os.ReadFile(name) }
	clock := time.Unix(1000, 0)
	v, err := reload.New(slog.New(slog.DiscardHandler), func() time.Time { return clock }, load, name)
	if err != nil {
		t.Fatal(err)
	}
	for _, mode := range []os.FileMode{0, 0o600} {
		if err := os.Chmod(name, mode); err != nil {
			t.Fatal(err)
		}
		clock = clock.Add(time.Second)
		_, err := load()
		if got := v.Get(); string(got) != "one" || v.Valid() != (err == nil) {
			t.Errorf("with mode %o: %q, valid: %t; reading gives %v", mode, got, v.Valid(), err)
		}
	}
}

func TestFileBeingWritten(t *testing.T) {
	name := filepath.Join(t.TempDir(), "value")
	clock := time.Unix(1000, 0)
	write := func(text string) {
		t.Helper()
		if err := errors.Join(os.WriteFile(name, []byte(text), 0o600), os.Chtimes(name, clock, clock)); err != nil {
			t.Fatal(err)
		}
	}
	write("old")
	load := func() ([]byte, error) { return os.ReadFile(name) }
	v, err := reload.New(slog.New(slog.DiscardHandler), func() time.Time { return clock }, load, name)
	if err != nil {
		t.Fatal(err)
	}
	clock = clock.Add(time.Second)
	write("n")
	if got := v.Get(); string(got) != "old" {
		t.Errorf("%q was read while it was written", got)
	}
	for range 30 {
		clock = clock.Add(time.Second)
		write("new")
		v.Get()
	}
	if got := v.Get(); string(got) != "new" {
		t.Errorf("a file that never rests is still %q", got)
	}
}
