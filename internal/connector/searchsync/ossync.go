// Package searchsync keeps the rows of permission sets in OpenSearch, so that searches are
// filtered by permission. docs/build/sync-to-opensearch.md is the manual.
//
// Each document of the application gets a field per followed permission, with the sets and
// subjects that have it. A separate index lists the sets of each subject, and a terms lookup
// joins the two.
//
// OpenSearch has no transactions, and the application writes the same documents, so a stored
// position proves nothing about them. Instead the rows are held in memory (collection.go),
// documents that differ are marked dirty (compare.go), and they stay dirty until they are
// written (write.go), in an order that keeps every intermediate state right (waves.go).
package searchsync

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// Config says where the rows are kept.
type Config struct {
	URL    string
	Prefix string            // of the index of subjects
	Index  map[string]string // index or alias by object type; the default is the type with an s

	Claim *served.Claim // of the process; the indexes refuse those of another cluster

	CAFile       string        // PEM certificates to trust instead of the system's
	PasswordFile string        // for the user in URL
	NoCreate     bool          // never create the application's indexes or documents
	CheckEvery   time.Duration // minimum time between checks for documents that others wrote
	MaxStaleness time.Duration // if positive, Query matches nothing once the heartbeat is older
	StoredLimit  bool          // MaxStaleness is the default, from which the status can exempt the indexes
	Once         bool          // the process ends when the indexes are up to date, so it stores no limit

	AllowFieldLoss bool // write to indexes in which that erases the fields outside _source

	StoreIDs bool // Query is for an OpenFGA store, whose ids are not encoded

	// ListRows reads the rows at a token. Verify needs it. A load uses it to tell new objects
	// from those whose documents were deleted.
	ListRows func(ctx context.Context, token string, f func([]setrows.Row) error) error

	// Protected, if set, is told at each step which indexes get only revocations, and what each lacks.
	Protected func(lacks map[string]string)

	// Log, if set, receives notices for the operator.
	Log func(format string, args ...any)
}

// setsField is the field of the index of subjects.
const setsField = "sets"

// notField returns the field that holds the exceptions to a field's wildcard.
func notField(field string) string { return field + "_not" }

// Indexes are the indexes of one Config. They remain usable after an error and after Close,
// and then continue without a new load.
type Indexes struct {
	setrows.Followed
	*Config
	*client
	writer writer
	skip   func(what string)

	collections collections // nil until the first load
	loads       int
	loaded      setrows.Followed // what they are of
	at          setrows.Position // of the rows in memory
	previous    position         // left by the previous process, until forgetDeleted has used it
	checked     time.Time        // end of the last comparison; zero after a failure
	waits       map[waiter]wait  // who was left behind by the last step
	maxChecks   int              // checksPerStep, except in tests

	protected map[string]string // what each index lacks that gets only revocations (source.go)
	warned    map[string]bool   // by message
}

// Open connects to OpenSearch.
func Open(ctx context.Context, c *Config) (*Indexes, error) {
	cl, err := newClient(c)
	if err != nil {
		return nil, err
	}
	x := &Indexes{Config: c, client: cl, writer: writer{id: rand.Text()}, maxChecks: checksPerStep}
	x.protected = map[string]string{}
	x.warned = map[string]bool{}
	x.skip = func(what string) { x.log("skipped %s", what) }
	var server struct{ Version release }
	err = x.call(ctx, http.MethodGet, "/", nil, &server)
	if server.Version.rejectsLimit() {
		x.log("warning: the server has version %s, and searches with the default filter fail before OpenSearch 3.2; "+
			"print the filter with --print-query --max-staleness 0, and check the heartbeat in the application", server.Version.Number)
	}
	if statusOf(err) == http.StatusForbidden { // the role need not allow that, but it must allow this
		_, err = x.readStatus(ctx)
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		err = fmt.Errorf("%w (--opensearch-ca names the certificates to trust)", err)
	} else if status := statusOf(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
		err = fmt.Errorf("%w (check the user in --url, its password and its role; AWS request signing is not supported)", err)
	}
	return x, err
}

// Keep implements setrows.Target.
func (x *Indexes) Keep(f setrows.Followed) { x.Followed = f }

// OnSkip implements setrows.Skipper.
func (x *Indexes) OnSkip(report func(what string)) { x.skip = report }

// Close implements setrows.Target.
func (x *Indexes) Close() error {
	x.http.CloseIdleConnections()
	return nil
}

func (c *Config) log(format string, args ...any) {
	if c.Log != nil {
		c.Log(format, args...)
	}
}

// warnOnce logs a condition that every comparison may meet again.
func (x *Indexes) warnOnce(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if !x.warned[message] {
		x.warned[message] = true
		x.log("warning: %s", message)
	}
}

// subjects returns the index that lists the sets of each subject.
func (c *Config) subjects() string { return c.Prefix + "-subjects" }

// indexOf returns the index with the documents of a type.
func (c *Config) indexOf(objects string) string {
	return cmp.Or(c.Index[objects], strings.ReplaceAll(objects, "/", "_")+"s")
}

// FieldOf returns the field of a followed set: document_view for document#view.
func FieldOf(set string) string {
	return strings.Map(func(r rune) rune {
		if r == '#' || r == '/' || r == '.' { // a dot would nest the field
			return '_'
		}
		return r
	}, set)
}

// places calls f for each document that stores a row.
func (x *Indexes) places(k *setrows.Key, f func(index, id string, e entry)) {
	set := setrows.TypeOf(k.Set)
	followed := slices.ContainsFunc(x.Roots, func(r setrows.Root) bool { return r.Set == set })
	for _, subject := range x.namesOf(k.Subject) {
		if followed {
			for _, id := range x.spellings(k.Set.Object.ID) {
				f(x.indexOf(k.Set.Object.Type), id, entry{field: FieldOf(set), name: subject})
			}
		}
		if k.Subject.Relation == "" && x.linked(k.Set.Object.Type, k.Set.Relation) {
			f(x.subjects(), subject, entry{field: setsField, name: k.Set.String()})
		}
	}
}

// linked reports whether documents may name sets of a type and relation.
func (x *Indexes) linked(objectType, relation string) bool {
	return x.Linked[objectType+"#"+relation] || setrows.IsDerived(relation)
}

// spellings returns an ID and, if it is encoded, the application's text, unless that text is
// itself an ID. OpenSearch cannot encode, so both are stored.
func (x *Indexes) spellings(id string) []string {
	text := objectid.ID.Decode(id)
	if text == id || text == "" || x.OfStore() || !utf8.ValidString(text) || engine.CheckObjectID(text) == nil {
		return []string{id}
	}
	return []string{id, text}
}

// namesOf returns the names of a subject, except one that would denote the wildcard or a set.
func (x *Indexes) namesOf(s engine.SetRef) []string {
	names := []string{setrows.NameOf(s)}
	for _, text := range x.spellings(s.Object.ID)[1:] {
		_, relation, _ := strings.Cut(text, "#")
		if s.Relation == "" && text != "*" && !x.linked(s.Object.Type, relation) {
			names = append(names, s.Object.Type+":"+text)
		}
	}
	return names
}

// Has implements setrows.Target. A conditional row is stored as a denial.
func (x *Indexes) Has(r *setrows.Row) bool {
	has := false
	x.places(&r.Key, func(_, id string, _ entry) { has = has || len(id) <= maxID })
	return has && (r.State == engine.Yes || r.Subject.Relation == "")
}

// Position implements setrows.Target. Before the first load it returns the stored position,
// which Verify compares with, but from which Apply cannot continue.
func (x *Indexes) Position(ctx context.Context) (p setrows.Position, ok bool, err error) {
	if x.collections != nil || x.writer.mustLoad {
		return x.at, !x.writer.mustLoad && reflect.DeepEqual(x.loaded, x.Followed), nil
	}
	s, err := x.readStatus(ctx)
	at := &s.Source.Kept
	return setrows.Position{Revision: at.Revision, Token: at.Token, Time: at.Time}, err == nil && s.Found && at.Follow == x.Follow, err
}

// Apply implements setrows.Target. Before the first load it returns setrows.ErrAgain.
func (x *Indexes) Apply(ctx context.Context, rows []setrows.Row, p setrows.Position) error {
	if x.collections == nil || x.writer.mustLoad {
		x.writer.mustLoad = true
		return setrows.ErrAgain
	}
	// Removals come last, so that an object whose only row is replaced does not count as new.
	rows = setrows.Latest(rows)
	for _, gone := range []bool{false, true} {
		for i := range rows {
			if rows[i].Gone == gone {
				x.record(x.collections, &rows[i])
			}
		}
	}
	x.at = p
	x.writer.excused = false // an abandoned load
	return x.step(ctx, time.Time{})
}

// Heartbeat implements setrows.Target.
func (x *Indexes) Heartbeat(ctx context.Context, age time.Duration) error {
	if x.collections == nil || x.writer.mustLoad {
		x.writer.mustLoad = true
		return setrows.ErrAgain
	}
	x.writer.excused = false // an abandoned load
	return x.step(ctx, time.Now().Add(-age))
}

// Age implements setrows.Target.
func (x *Indexes) Age(ctx context.Context) (age time.Duration, ok bool, err error) {
	s, err := x.readStatus(ctx)
	if err != nil && x.collections == nil { // later, this must not keep revocations from other indexes
		return 0, false, err
	}
	return time.Since(s.Source.Heartbeat), !s.Source.Heartbeat.IsZero(), nil
}

// step brings the indexes to the rows in memory, and stores the position. Whatever fails,
// it writes the revocations that it can (hold.go).
func (x *Indexes) step(ctx context.Context, heartbeat time.Time) (err error) {
	defer func() {
		if err != nil {
			x.checked = time.Time{}
			x.writer.mayGrant = false // a failed revocation may still arrive
		}
	}()
	due := time.Since(x.checked) >= x.CheckEvery
	for _, c := range x.collections {
		c.refreshErr = nil
		if due {
			err = cmp.Or(err, x.compare(ctx, c))
		}
	}
	x.reportProtected()
	if due && err == nil {
		x.forgetDeleted(ctx)
		x.checked = time.Now()
	}
	if err := x.flush(ctx, err); err != nil {
		return err
	}
	return x.commit(ctx, heartbeat)
}
