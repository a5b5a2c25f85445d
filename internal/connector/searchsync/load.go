package searchsync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// plan returns empty collections for what is followed.
func (x *Indexes) plan() (all collections, err error) {
	subjects := all.add(x.subjects())
	subjects.own = true
	subjects.fields = []string{setsField}
	for i := range x.Roots {
		root := &x.Roots[i]
		c := all.add(x.indexOf(root.Object()))
		field := FieldOf(root.Set)
		if c.own || strings.ContainsAny(c.name, "*,") || strings.HasPrefix(c.name, "_") {
			return nil, fmt.Errorf("--index %s=%s: name one index or alias of the application", root.Object(), c.name)
		}
		if taken := c.sourceFields(); slices.Contains(taken, field) || slices.Contains(taken, notField(field)) {
			return nil, fmt.Errorf("the fields of %s collide with those of another permission in the index %s; rename one permission", root.Set, c.name)
		}
		c.fields = append(c.fields, field)
	}
	return all, nil
}

// fieldsOf returns the index of each permission in a list such as "document#view@user".
func (x *Indexes) fieldsOf(follow string) map[string]string {
	indexes := map[string]string{}
	for _, name := range setrows.Permissions(follow) {
		set, _, _ := strings.Cut(name, "@")
		typ, _, _ := strings.Cut(set, "#")
		indexes[set] = x.indexOf(typ)
	}
	return indexes
}

// load collects all rows. The documents keep answering meanwhile.
type load struct {
	*Indexes
	next collections
	from position
}

// Load implements setrows.Target.
func (x *Indexes) Load(ctx context.Context) (setrows.Load, error) {
	next, err := x.plan()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	stored, err := x.awaitTurn(ctx)
	if err != nil {
		return nil, err
	}
	written := x.fieldsOf(stored.Follow)
	maps.Copy(written, stored.Fields)
	if err := x.prepareAll(ctx, next, written); err != nil {
		return nil, err
	}
	current := x.fieldsOf(x.Follow)
	for _, set := range slices.Sorted(maps.Keys(written)) {
		if current[set] == "" {
			x.log("%s is no longer followed: emptying its field in %s", set, written[set])
			c := next.add(written[set])
			c.retired = append(c.retired, FieldOf(set))
		}
	}
	for _, set := range x.moved(stored) {
		x.log("warning: %s moves from the index %s to %s; %s receives no more revocations, so check --index if it is still searched", set, written[set], current[set], written[set])
	}
	maps.Copy(written, current)
	if err := x.claim(ctx, written); err != nil {
		return nil, err
	}
	if stored.Writer != x.writer.id && time.Since(began) >= silence { // the caller chose its revision before the wait
		return nil, setrows.ErrAgain
	}
	return &load{x, next, stored}, nil
}

// prepareAll refuses an unsuitable index at the start. Later it must not stop revocations in others.
func (x *Indexes) prepareAll(ctx context.Context, all collections, written map[string]string) error {
	if x.collections != nil {
		for _, c := range all {
			_ = x.prepare(ctx, c, !x.NoCreate && x.collections.named(c.name) == nil) // compare meets the failure again
		}
		return nil
	}
	if err := x.refuseFieldLoss(ctx, all, written); err != nil {
		return err
	}
	for _, c := range all {
		if err := x.refuseShared(ctx, c); err != nil {
			return err
		}
	}
	for _, c := range all {
		if err := x.prepare(ctx, c, !x.NoCreate); err != nil {
			return err
		}
	}
	return x.refuseFieldLoss(ctx, all, written) // a created index may have got its _source from a template
}

// Add implements setrows.Load.
func (l *load) Add(ctx context.Context, rows []setrows.Row) error {
	for i := range rows {
		l.record(l.next, &rows[i])
	}
	return l.keepAlive(ctx)
}

// Finish implements setrows.Load.
func (l *load) Finish(ctx context.Context, p setrows.Position) error {
	defer func() { l.writer.excused = false }()
	if l.from.Writer != l.writer.id && p.Revision < l.from.Revision { // this would undo the previous writer's revocations
		return setrows.ErrAgain
	}
	for _, c := range l.next {
		c.dirty = map[string]bool{} // the comparison finds those that differ
		if old := l.collections.named(c.name); old != nil {
			maps.DeleteFunc(c.create, func(id string, _ bool) bool { return old.rows[id] != nil && !old.create[id] })
		}
	}
	if l.collections == nil || l.writer.mustLoad {
		l.previous = l.from
	}
	l.collections = l.next
	l.loaded = l.Followed
	l.at = p
	l.checked = time.Time{}
	l.writer.mustLoad = false
	l.loads++
	return l.step(ctx, time.Time{})
}

// Loads returns how often Finish has taken all rows into memory. Such a load need not be
// repeated, even if writing the rows failed.
func (x *Indexes) Loads() int { return x.loads }

// forgetDeleted keeps a load from recreating documents that the application has deleted:
// those of objects that already had rows at the previous process's position.
func (x *Indexes) forgetDeleted(ctx context.Context) {
	from := x.previous
	x.previous = position{}
	if from.Token == "" || !slices.ContainsFunc(x.collections, func(c *collection) bool { return x.creates(c) && len(c.create) > 0 }) {
		return
	}
	followed := x.fieldsOf(from.Follow)
	forget := func(rows []setrows.Row) error {
		for i := range rows {
			r := &rows[i]
			if c := x.collections.named(followed[setrows.TypeOf(r.Set)]); c != nil && x.Has(r) {
				delete(c.create, r.Set.Object.ID)
			}
		}
		return x.keepAlive(ctx)
	}
	// If that revision has expired, create nothing: a document gets its fields when it is written.
	if x.ListRows == nil || x.ListRows(ctx, from.Token, forget) != nil {
		for _, index := range followed {
			if c := x.collections.named(index); c != nil {
				clear(c.create)
			}
		}
	}
}
