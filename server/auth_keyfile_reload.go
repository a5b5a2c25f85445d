package server

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/reload"
)

// keyLoader decides what a changed key file means. A removed key stops working whatever else is
// wrong, but no key stops because the file is unreadable or half-written.
type keyLoader struct {
	name  string
	check func(*Key) error // a further condition for a line, or nil
	now   func() time.Time

	inUse      *keyFile  // nil at the start
	emptySince time.Time // zero unless the last read found the file empty
}

// emptyKeyFileGrace is how long a rewrite may leave the key file empty.
const emptyKeyFileGrace = 10 * time.Second

// newKeyLoader returns the function that loads the key file of a configuration. It refuses lines
// that would have no effect.
func (a *Auth) newKeyLoader(c *AuthConfig) func() (*keyFile, error) {
	l := &keyLoader{name: c.KeyFile, now: c.Now}
	l.check = func(k *Key) error {
		switch {
		case k.subject != "" && c.OIDC == nil:
			return errors.New("an oidc: line requires --oidc-issuer")
		case k.restricted() && find(a.keys, k.hash) != nil:
			return errors.New("this key is also a --grpc-preshared-key, which has no scope or rate; remove it there")
		}
		return nil
	}
	return func() (*keyFile, error) {
		f, err := l.read()
		if f == nil {
			return nil, err
		}
		if f != l.inUse {
			a.usage.attach(f.keys)
			f.digest = a.digestWith(f.keys)
			l.inUse = f
		}
		return f, reload.Partial(err)
	}
}

// read returns the keys that apply, with all faults. The keys are nil if the file says nothing
// about them.
func (l *keyLoader) read() (*keyFile, error) {
	text, damage, err := textfile.ReadDamaged(l.name)
	isEmpty := err == nil && strings.TrimSpace(text) == ""
	if !isEmpty {
		l.emptySince = time.Time{}
	} else if l.emptySince.IsZero() {
		l.emptySince = l.now()
	}
	if err != nil {
		return nil, fmt.Errorf("reading the key file: %w", err)
	}
	lines := strings.Split(text, "\n")
	if l.inUse == nil {
		f, err := parseKeys(l.name, lines, l.check)
		return f, errors.Join(damage, err)
	}
	// Removing the only key leaves an empty file too, and must work after a leak.
	if isEmpty && len(l.inUse.keys) > 1 && l.now().Sub(l.emptySince) < emptyKeyFileGrace {
		return nil, fmt.Errorf("%s is empty, perhaps because it is being written; all keys are revoked if it stays so for %v", l.name, emptyKeyFileGrace)
	}
	lines, cutOff := l.complete(lines)
	f, err := parseKeys(l.name, lines, l.check)
	err = errors.Join(cutOff, damage, err)
	switch {
	case err == nil:
		return f, nil
	case len(f.keys) == 0 && len(f.refused) == 0: // it is no key file
		return nil, err
	case slices.Equal(lines, l.inUse.lines): // a file with a fault is read every second
		return l.inUse, err
	}
	f.refuseMissingSubjects(l.inUse)
	return f, err
}

// endsInHash matches a line that ends before its hash does.
var endsInHash = regexp.MustCompile(`^\S+\s+\S+\s+sha256:[0-9a-f]{0,63}$`)

// complete restores the end of a file that was cut off within a line, and returns that fault.
func (l *keyLoader) complete(lines []string) ([]string, error) {
	last := len(lines) - 1
	completed, cutOff := reload.Complete(lines, l.inUse.lines, endsInHash.MatchString(lines[last]))
	if !cutOff {
		return lines, nil
	}
	lacksLines := len(completed) > len(lines) && strings.TrimSpace(strings.Join(completed[len(lines):], "")) != ""
	if CheckKeyLine(lines[last]) == nil { // an editor that adds no newline may have removed an option
		if !lacksLines {
			return lines, nil
		}
		// Neither reading may grant more: the line keeps its options, and the later keys are removed.
		return completed[:len(lines)], fmt.Errorf("%s:%d: the file may end in the middle of this line, so its previous version applies; if the file is complete, end it with a newline", l.name, len(lines))
	}
	return completed, fmt.Errorf("%s:%d: the file ends in the middle of this line, so the previous keys from there on stay valid; if the file is complete, end it with a newline", l.name, len(lines))
}

// refuseMissingSubjects is for a file with a fault, which may be in the very field that named a subject.
func (f *keyFile) refuseMissingSubjects(previous *keyFile) {
	refuse := func(id keyID) {
		if id.subject != "" && f.byID[id] == nil {
			f.refused[id] = true
		}
	}
	for id := range previous.byID {
		refuse(id)
	}
	for id := range previous.refused {
		refuse(id)
	}
}
