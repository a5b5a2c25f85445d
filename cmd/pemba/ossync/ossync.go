// Package ossync keeps the rows of permission sets in OpenSearch, so that searches are
// filtered by permission. docs/permission-sets.md has the filter.
//
// A document of the application has one more field for each followed permission, with the
// sets and single subjects that are in it. An index of its own says in which sets each
// subject is. So memberships touch no document, and a terms lookup joins the two.
//
// OpenSearch has no transactions. What takes rights away is written, and can be searched,
// before what gives them: a search between the two finds too little, never too much.
package ossync

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/cmd/pemba/setrows"
	"github.com/pemba-authz/pemba/engine"
)

// Config says where the rows are kept.
type Config struct {
	URL    string
	Prefix string            // of the index of subjects
	Index  map[string]string // with the documents of a type; others are in an index with the type's name and an s
}

// Fields of the index of subjects.
const (
	setsField = "sets"
	keptField = "kept" // of the one that says what is kept
)

// notField is the field beside another one, for whom or what it excepts from everybody.
func notField(field string) string { return field + "_not" }

// Indexes are the indexes of one Config.
type Indexes struct {
	setrows.Followed
	*Config
	client *http.Client
}

// Open returns indexes that nobody else may write.
func Open(ctx context.Context, c *Config) (*Indexes, error) {
	x := &Indexes{Config: c, client: &http.Client{Timeout: time.Minute}}
	return x, x.call(ctx, http.MethodGet, "/", nil, nil)
}

// Keep implements setrows.Target.
func (x *Indexes) Keep(f setrows.Followed) { x.Followed = f }

// Close implements setrows.Target.
func (x *Indexes) Close() error {
	x.client.CloseIdleConnections()
	return nil
}

// subjects is the index that says in which sets each subject is.
func (c *Config) subjects() string { return c.Prefix + "-subjects" }

// indexOf returns the index with the documents of a type.
func (c *Config) indexOf(objects string) string {
	if index := c.Index[objects]; index != "" {
		return index
	}
	return strings.ReplaceAll(objects, "/", "_") + "s"
}

// FieldOf returns the field of a followed set: document_view for document#view.
func FieldOf(set string) string { return strings.NewReplacer("#", "_", "/", "_").Replace(set) }

// place is a field of a document.
type place struct{ index, id, field string }

// places says where a row stands, and under which name.
func (x *Indexes) places(k *setrows.Key, f func(at place, name string)) {
	set := setrows.TypeOf(k.Set)
	if slices.ContainsFunc(x.Roots, func(r setrows.Root) bool { return r.Set == set }) {
		f(place{x.indexOf(k.Set.Object.Type), k.Set.Object.ID, FieldOf(set)}, setrows.NameOf(k.Subject))
	}
	if k.Subject.Relation == "" && x.Linked[set] {
		f(place{x.subjects(), k.Subject.Object.String(), setsField}, k.Set.String())
	}
}

// Has implements setrows.Target. What depends on a caveat is kept as what is not so.
func (x *Indexes) Has(r *setrows.Row) bool {
	has := false
	x.places(&r.Key, func(place, string) { has = true })
	return has && (r.State == engine.Yes || r.Subject.Relation == "")
}

// position is the document that says what is kept.
type position struct {
	Follow   string    `json:"follow"`
	Revision uint64    `json:"revision"`
	Token    string    `json:"token"`
	Time     time.Time `json:"time"`
}

// positionID is the id of that document. No subject has such a name.
const positionID = "position"

// Position implements setrows.Target.
func (x *Indexes) Position(ctx context.Context) (p setrows.Position, ok bool, err error) {
	var found struct {
		Source struct {
			Kept position `json:"kept"`
		} `json:"_source"`
	}
	err = x.call(ctx, http.MethodGet, pathOf(x.subjects(), "_doc", positionID), nil, &found)
	if missing(err) {
		return p, false, nil
	}
	at := &found.Source.Kept
	return setrows.Position{Revision: at.Revision, Token: at.Token, Time: at.Time}, err == nil && at.Follow == x.Follow, err
}

// Apply implements setrows.Target.
func (x *Indexes) Apply(ctx context.Context, rows []setrows.Row, p setrows.Position) error {
	rows = setrows.Latest(rows)
	taken, given := edits{}, edits{}
	for i := range rows {
		r := &rows[i]
		yes, not := !r.Gone && r.State == engine.Yes, !r.Gone && r.State != engine.Yes && r.Subject.Relation == ""
		x.places(&r.Key, func(at place, name string) {
			except := place{at.index, at.id, notField(at.field)}
			if yes {
				given.set(at, name, true)
			} else {
				taken.set(at, name, false)
			}
			if not {
				taken.set(except, name, true)
			} else {
				given.set(except, name, false)
			}
		})
	}
	if err := x.edit(ctx, taken); err != nil {
		return err
	}
	if len(taken) > 0 && len(given) > 0 {
		if err := x.refresh(ctx); err != nil {
			return err
		}
	}
	if err := x.edit(ctx, given); err != nil {
		return err
	}
	kept := map[string]any{keptField: position{x.Follow, p.Revision, p.Token, p.Time}}
	return x.call(ctx, http.MethodPut, pathOf(x.subjects(), "_doc", positionID), kept, nil)
}

// load collects all rows, and then changes what differs: the documents are the
// application's, and answer meanwhile.
type load struct {
	*Indexes
	rows map[setrows.Key]engine.State
}

// Load implements setrows.Target.
func (x *Indexes) Load(ctx context.Context) (setrows.Load, error) {
	fields := map[string][]string{x.subjects(): {setsField}}
	for i := range x.Roots {
		index := x.indexOf(x.Roots[i].Object())
		fields[index] = append(fields[index], FieldOf(x.Roots[i].Set))
	}
	for index, names := range fields {
		if err := x.makeFields(ctx, index, names); err != nil {
			return nil, err
		}
	}
	return &load{x, map[setrows.Key]engine.State{}}, nil
}

// Add implements setrows.Load.
func (l *load) Add(_ context.Context, rows []setrows.Row) error {
	for i := range rows {
		if l.Has(&rows[i]) {
			l.rows[rows[i].Key] = rows[i].State
		}
	}
	return nil
}

// Finish implements setrows.Load.
func (l *load) Finish(ctx context.Context, p setrows.Position) error {
	stored, err := l.Rows(ctx)
	if err != nil {
		return err
	}
	var rows []setrows.Row
	for k := range stored {
		if _, still := l.rows[k]; !still {
			rows = append(rows, setrows.Row{Key: k, Gone: true})
		}
	}
	for k, state := range l.rows {
		if is, ok := stored[k]; !ok || (is == engine.Yes) != (state == engine.Yes) {
			rows = append(rows, setrows.Row{Key: k, State: state})
		}
	}
	return l.Apply(ctx, rows, p)
}

// Rows implements setrows.Target.
func (x *Indexes) Rows(ctx context.Context) (map[setrows.Key]engine.State, error) {
	all := map[setrows.Key]engine.State{}
	read := func(index, field string, key func(id, name string) (setrows.Key, error)) error {
		return x.scan(ctx, index, field, func(id string, is, not []string) error {
			for i, name := range slices.Concat(is, not) {
				k, err := key(id, name)
				if err != nil {
					return fmt.Errorf("%s of %s in the index %s: %w", field, id, index, err)
				}
				if all[k] = engine.Yes; i >= len(is) {
					all[k] = engine.No
				}
			}
			return nil
		})
	}
	err := read(x.subjects(), setsField, func(id, name string) (setrows.Key, error) {
		set, err := parseSet(name)
		subject, err2 := parseSet(id)
		return setrows.Key{Set: set, Subject: subject}, errors.Join(err, err2)
	})
	for i := range x.Roots {
		root := &x.Roots[i]
		if err != nil {
			break
		}
		err = read(x.indexOf(root.Object()), FieldOf(root.Set), func(id, name string) (setrows.Key, error) {
			_, relation, _ := strings.Cut(root.Set, "#")
			subject, err := parseSet(name)
			return setrows.Key{Set: engine.SetRef{Object: engine.Object{Type: root.Object(), ID: id}, Relation: relation}, Subject: subject}, err
		})
	}
	return all, err
}

// parseSet reads "group:eng#member", or "user:ann".
func parseSet(name string) (engine.SetRef, error) {
	object, relation, _ := strings.Cut(name, "#")
	typ, id, ok := strings.Cut(object, ":")
	if !ok {
		return engine.SetRef{}, fmt.Errorf("%q is not a subject or a set", name)
	}
	return engine.SetRef{Object: engine.Object{Type: typ, ID: id}, Relation: relation}, nil
}
